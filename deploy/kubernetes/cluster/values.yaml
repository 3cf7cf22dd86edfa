# The values with which this folder is rendered from the chart.
mode: cluster
localVolumes: {machines: [node-1, node-2, node-3]}
ingress: {hosts: [s3.example.org]}
httpRoute: {parentRefs: [{name: public}], hostnames: [s3.example.org]}
# Kustomize keeps the job's name when you change the image, so the old job must be gone by then.
setup: {deleteAfterSeconds: 60}
