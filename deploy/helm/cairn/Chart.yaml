apiVersion: v2
name: cairn
description: S3-compatible object storage, as one pod or as a cluster
type: application
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.30.0-0"
