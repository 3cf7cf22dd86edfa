"""A real Kubernetes on this machine, its tools, and Cairn installed in it."""
