egress:
  apiServer:
    - to: [{ipBlock: {cidr: 192.0.2.0/24}}]
      ports: [{port: 6443}]
