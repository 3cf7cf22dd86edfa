# Rendered from deploy/helm/cairn: see ../README.md.
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: cairn
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
spec:
  rules:
    - host: "s3.example.org"
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: cairn, port: {name: s3}}}}
