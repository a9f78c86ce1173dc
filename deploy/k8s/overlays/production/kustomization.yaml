# What a site starts from. It brings no Secrets and no database: the README of ../..
# lists what must be there. The version is in ../../components/version.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

resources:
  - ../../base

components:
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
