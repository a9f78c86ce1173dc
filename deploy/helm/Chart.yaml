apiVersion: v2
name: leasehold
description: Leasehold's workers, dispatchers, reconcilers and console, on your own PostgreSQL
home: https://github.com/leasehold/leasehold
version: 0.10.0
kubeVersion: ">=1.31.0-0"
