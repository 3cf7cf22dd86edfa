apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: cairn
resources:
  - cairn.yaml
  - volumes.yaml  # put in the names of your machines
  # - ingress.yaml
  # - httproute.yaml
