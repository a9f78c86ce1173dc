# The registry and tag of the images:
#
#   sed -i 's/v0\.1\.0/v0.2.0/' deploy/k8s/components/version/kustomization.yaml
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component

images:
  - name: leasehold
    newName: registry.example.com/leasehold/leasehold
    newTag: v0.1.0
  - name: leasehold-worker
    newName: registry.example.com/leasehold/leasehold-worker
    newTag: v0.1.0
  - name: leasehold-dispatcher
    newName: registry.example.com/leasehold/leasehold-dispatcher
    newTag: v0.1.0
  - name: leasehold-reconciler
    newName: registry.example.com/leasehold/leasehold-reconciler
    newTag: v0.1.0
