#!/bin/sh
# Runs one node of the test Kubernetes: node.sh DIRECTORY TOOLS NAME ADDRESS
# lab.py starts it in a mount namespace of its own, so the machine sees none of these mounts.
set -eu
mount -n -t tmpfs tmpfs /run
mkdir /run/lab /run/tools
mount --bind "$1" /run/lab
mount --bind "$2" /run/tools
cd "/run/lab/$3"
for folder in var/lib var/log mnt; do
    mkdir -p "$folder"
    mount --bind "$folder" "/$folder"
done

# The kubelet would change these settings for the whole machine. Give it files to write to instead.
for setting in vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops \
    kernel/keys/root_maxkeys kernel/keys/root_maxbytes; do
    cat "/proc/sys/$setting" > "/run/${setting##*/}"
    mount --bind "/run/${setting##*/}" "/proc/sys/$setting"
done
mount --make-rshared /

containerd --config /run/lab/containerd.toml &
containerd=$!
# ctr waits for the socket to appear, but fails if containerd has created the socket and does not listen on it yet.
until ctr --connect-timeout 2m version > /dev/null; do
    kill -0 "$containerd"
    sleep 0.1
done
for image in /run/lab/*.tar; do
    ctr --connect-timeout 2m --namespace k8s.io image import "$image"
done
exec /run/tools/bin/kubelet --config kubelet.json --kubeconfig /run/lab/kubeconfig \
    --hostname-override "$3" --node-ip "$4" --node-labels "topology.kubernetes.io/zone=zone-${3#node-}"
