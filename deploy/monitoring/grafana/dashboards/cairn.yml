apiVersion: 1
providers:
  - name: Cairn
    type: file
    options: {path: /etc/cairn-dashboards}
