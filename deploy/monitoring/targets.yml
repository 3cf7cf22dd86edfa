# The admin address (`admin-listen`) of every process. Prometheus notices changes of this file by itself.
- targets: ["127.0.0.1:9002"]

# On all addresses except loopback, the admin port speaks only TLS:
# - targets: ["10.0.0.1:7001", "10.0.0.2:7001"]
#   labels: {__scheme__: https}
