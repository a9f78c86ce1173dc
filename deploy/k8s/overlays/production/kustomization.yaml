# A starting point for production. It includes no database and no Secrets; ../../README.md lists the
# required ones. ../../components/version sets the version.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

resources:
  - ../../base

components:
  - ../../components/config-hash
  - ../../components/hpa
  - ../../components/monitoring
  - ../../components/witness-configmap
  - ../../components/version

configMapGenerator:
  - name: leasehold-config
    namespace: leasehold
    behavior: replace
    files:
      - config.yaml
