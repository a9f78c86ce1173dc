# This component changes nothing. An overlay that lists it still builds.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component

patches: []
