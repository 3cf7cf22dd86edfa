# Rendered from deploy/helm/cairn: see ../README.md.
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: cairn
  namespace: cairn
  labels:
    app.kubernetes.io/name: cairn
    app.kubernetes.io/instance: cairn
spec:
  hostnames:
  - s3.example.org
  parentRefs:
  - name: public
  rules:
    - backendRefs:
        - {name: cairn, port: 9000}
      # No time limit: a large object takes longer than the default of many proxies.
      timeouts: {request: 0s}
