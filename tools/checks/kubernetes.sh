#!/bin/bash
# The Kubernetes manifest with a real API server and its controllers, but no kubelet. Needs root.
. "$(dirname "$0")/../build_lib.sh"

if [ ! -x build/kubernetes/bin/kube-apiserver ]; then
	hash micromamba 2>/dev/null || skip_step "this step needs micromamba, to install Kubernetes and etcd"
	quietly build/kubernetes.log micromamba create -y -p "$PWD/build/kubernetes" -c conda-forge kubernetes-server kubernetes-client etcd
fi
build dev clusterd clusterctl
PATH=$PATH:$PWD/build/kubernetes/bin bash "$PWD/tests/kubernetes/manifest.sh" "$PWD/build/dev/src/daemon/clusterd" \
	"$PWD/build/dev/tools/clusterctl/clusterctl"
