#!/bin/bash
# Applies packaging/kubernetes/clusterd.yaml to a real API server with its controllers. There is no kubelet, so this script
# does its part: it runs each pod's arguments in a network namespace, and writes the pod's status.
#   manifest.sh CLUSTERD CLUSTERCTL, with etcd, kube-apiserver, kube-controller-manager and kubectl on the PATH
# shellcheck disable=SC2016,SC2034,SC2154 # texts for eval, and variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
source_root=$(realpath "$(dirname "$0")/../..")
for file in namespaces_lib.sh node.sh nodes.sh; do
	# shellcheck source=/dev/null
	. "$source_root/tests/cluster/lib/$file"
done
namespaces_begin
unset HTTP_PROXY HTTPS_PROXY http_proxy https_proxy
patience=180
cd "$work" || exit 1
hosts old0 old1 old2 new0 new1 new2 next0 next1 next2 worker

# --- The control plane

api=10.77.0.1
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=api -addext subjectAltName=IP:$api -keyout api.key -out api.pem 2>/dev/null
echo "$RANDOM$RANDOM$RANDOM,admin,admin,system:masters" >users.csv
export KUBECONFIG=$work/kubeconfig KUBECACHEDIR=$work/cache
{
	kubectl config set-cluster test --server https://$api:6443 --certificate-authority api.pem --embed-certs
	kubectl config set-credentials admin --token "$(cut -d , -f 1 users.csv)"
	kubectl config set-context test --cluster test --user admin --namespace shop
	kubectl config use-context test
} >/dev/null
etcd --data-dir etcd --unsafe-no-fsync &>etcd.log &
kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address $api --advertise-address $api \
	--tls-cert-file api.pem --tls-private-key-file api.key --token-auth-file users.csv --authorization-mode RBAC \
	--service-account-issuer https://$api --service-account-key-file api.pem --service-account-signing-key-file api.key \
	--service-cluster-ip-range 10.96.0.0/24 &>api.log &
until_true "the API server is ready" eval 'sleep 1 && kubectl get --raw /readyz &>/dev/null'
kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 --root-ca-file api.pem \
	--controllers statefulset,deployment,replicaset,endpointslice,serviceaccount,root-ca-cert-publisher &>controllers.log &
kubectl create namespace shop >/dev/null
kubectl label namespace shop pod-security.kubernetes.io/{enforce,warn}=restricted >/dev/null
kubectl create -f - >/dev/null <<<'{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "machine"}}'
kubectl create secret generic clusterd --from-file=secret="$secret" >/dev/null
guide=$source_root/docs/operations/kubernetes.md
said=$(sed -n '/^openssl req/,/^kubectl create configmap/p' "$guide" | namespace=shop sh -e 2>&1) || fail "$said"
said=$(kubectl apply --warnings-as-errors -f "$source_root/packaging/kubernetes/clusterd.yaml" 2>&1) || fail "$said"
ok "the manifest is accepted without a warning"
has_pod() { sleep 0.5 && kubectl get pod "$1" &>/dev/null; }
until_true "its pods meet the restricted policy" has_pod clusterd-2
same "the service account cannot read secrets" \
	"$(kubectl auth can-i get secrets --as system:serviceaccount:shop:clusterd)" no

# --- The kubelet's part

field_of() { kubectl get pod "$1" -o "jsonpath={.spec.containers[0].$2}"; }
set_status() { # POD HOST READY
	kubectl patch pod "$1" --subresource status --type merge -p "{\"status\": {\"phase\": \"Running\",
		\"podIP\": \"$(address_in "$2")\", \"podIPs\": [{\"ip\": \"$(address_in "$2")\"}],
		\"conditions\": [{\"type\": \"Ready\", \"status\": \"$3\"}]}}" >/dev/null
}
# A token is valid for as long as the object to which it is bound exists.
issue_token() { # POD KIND NAME
	kubectl create token clusterd --bound-object-kind "$2" --bound-object-name "$3" >"$1.mount/next"
	mv "$1.mount/next" "$1.mount/token"
}
mount_certificate() { # POD: prints the path at which the container expects it
	local name file
	name=$(kubectl get pod "$1" -o 'jsonpath={.spec.volumes[?(@.name=="tls")].secret.secretName}')
	for file in crt key; do
		kubectl get secret "$name" -o "jsonpath={.data.tls\\.$file}" | base64 -d >"$1.mount/tls.$file"
	done
	field_of "$1" 'volumeMounts[?(@.name=="tls")].mountPath'
}
run_pod() { # POD HOST
	local arguments tls
	until_true "$1 exists" has_pod "$1"
	kubectl create -f - >/dev/null <<<"{\"apiVersion\": \"v1\", \"kind\": \"Binding\", \"metadata\": {\"name\": \"$1\"},
		\"target\": {\"kind\": \"Node\", \"name\": \"machine\"}}"
	mkdir -p "$1.mount"
	kubectl get configmap kube-root-ca.crt -o 'jsonpath={.data.ca\.crt}' >"$1.mount/ca.crt"
	printf shop >"$1.mount/namespace"
	issue_token "$1" Pod "$1"
	tls=$(mount_certificate "$1")
	read -ra arguments <<<"$(field_of "$1" 'args[*]' | sed "s#$tls/#$work/$1.mount/#g" |
		sed "s/\$(POD_NAME)/$1/; s/\$(POD_IP)/$(address_in "$2")/; s/\$(NAMESPACE)/shop/g; s#/run/secrets/clusterd/secret#$secret#")"
	# Like the container, it has no capabilities.
	KUBERNETES_SERVICE_HOST=$api KUBERNETES_SERVICE_PORT=6443 launch "$2" setpriv --no-new-privs --bounding-set -all \
		"$CLUSTERD" --data-dir "$work/$1" --kubernetes-mount "$work/$1.mount" --remove-replaced 20s "${arguments[@]}" &>>"$1.log" &
	pid_of[$1]=$!
	set_status "$1" "$2" False
}
passes() { # POD PROBE
	local probe
	read -ra probe <<<"$(field_of "$1" "$2.exec.command[*]")"
	CLUSTERD_DATA_DIR=$work/$1 "$CLUSTERCTL" "${probe[@]:1}" &>/dev/null
}
await_ready() { # POD HOST
	for probe in startupProbe readinessProbe; do until_true "$1 passes its $probe" passes "$1" $probe; done
	set_status "$1" "$2" True
}
delete_pod() { stop_member "$1" && kubectl delete pod "$1" --grace-period 0 --force &>/dev/null; }

for n in 0 1 2; do run_pod clusterd-$n old$n; done
for n in 0 1 2; do await_ready clusterd-$n old$n; done
until_true "the three servers find each other" voters_are 3 clusterd-0

# --- A worker in another pod, with the guide's variables

url=$(sed -n 's/.*name: CLUSTERD_URL, value: "\(.*\)".*/\1/p' "$guide")
kubectl get configmap clusterd-ca -o 'jsonpath={.data.ca\.crt}' >ca.crt
token=$(of clusterd-0 token create worker --role write)
cat >double.py <<'END'
import threading, clusterd
worker = clusterd.Worker()
worker.task("Double")(lambda n: 2 * n)
worker.register()
threading.Thread(target=worker.run).start()
print(clusterd.Client().run("Double", {"n": 21}))
worker.stop()
END
# The file of hosts takes the place of the cluster's DNS and of kube-proxy.
finds_service() {
	sleep 0.5 && kubectl get endpointslices -l kubernetes.io/service-name=clusterd-http \
		-o 'jsonpath={range .items[*].endpoints[?(@.conditions.ready==true)]}{.addresses[0]} clusterd-http clusterd-http.shop{"\n"}{end}' >hosts
	[ "$(wc -l <hosts)" = 3 ]
}
run_worker() { # URL
	SSL_CERT_FILE=$work/ca.crt CLUSTERD_URL=$1 CLUSTERD_TOKEN=$token PYTHONPATH=$source_root/sdk/python inside worker unshare --mount \
		sh -c 'mount --bind hosts /etc/hosts && timeout 120 python3 -B double.py'
}
until_true "the service for workers has three endpoints" finds_service
same "a worker and a client connect to it" "$(run_worker "$url")" 42
same "also from another namespace" "$(run_worker "${url/http:9180/http.shop:9180}")" 42
same "plain HTTP gets no answer" "$(inside worker curl -s -m 10 -o /dev/null -w '%{http_code}' "http://$(address_in old0):9180/v1/health")" 000

# --- Tokens rotate

is_refused() { of clusterd-0 status -o json | grep -q '401'; }
kubectl create secret generic former >/dev/null
issue_token clusterd-0 Secret former
kubectl delete secret former >/dev/null
until_true "status shows that a token has expired" is_refused
issue_token clusterd-0 Pod clusterd-0
until_true "the next token is used without a restart" eval '! is_refused'

# --- All addresses change at once

for n in 0 1 2; do delete_pod clusterd-$n; done
for n in 0 1 2; do run_pod clusterd-$n new$n; done
for n in 0 1 2; do await_ready clusterd-$n new$n; done
until_true "the servers find each other at their new addresses" all_see 3 alive clusterd-{0,1,2}
until_true "and so does the service" eval 'finds_service && ! grep -q "^$(address_in old0) " hosts'
same "the worker's token and its cluster are still there" "$(run_worker "$url") $(of clusterd-1 workflow count)" "42 3"

# --- A Deployment replaces the servers one at a time, under new names

kubectl get statefulset clusterd -o json | python3 -c '
import json, sys
spec = json.load(sys.stdin)["spec"]
pod = spec["template"]
pod["metadata"]["labels"]["owner"] = "deployment"
pod["spec"]["volumes"].append({"name": "data", "emptyDir": {}})
json.dump({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "next"},
           "spec": {"replicas": 3, "selector": {"matchLabels": pod["metadata"]["labels"]}, "template": pod}}, sys.stdout)
' | kubectl create -f - >/dev/null
has_new_pods() {
	sleep 0.5 && read -ra pods <<<"$(kubectl get pods -l owner=deployment -o 'jsonpath={.items[*].metadata.name}')"
	[ ${#pods[@]} = 3 ]
}
until_true "the Deployment has its pods" has_new_pods
for n in 0 1 2; do
	# The first server starts after its predecessor has stopped, and the others before that.
	[ $n != 0 ] || delete_pod clusterd-$n
	run_pod "${pods[n]}" next$n
	await_ready "${pods[n]}" next$n
	[ $n = 0 ] || delete_pod clusterd-$n
done
only_new_members() { sleep 0.5 && of "${pods[0]}" sql "SELECT count(*), sum(name GLOB 'next-*') FROM node" | grep -qE '^ *3 +3 *$'; }
until_true "the old members are removed" only_new_members
until_true "the new servers have all votes" voters_are 3 "${pods[0]}"
kill_member "${pods[2]}"
same "the cluster has its data, and survives the loss of another server" "$(of "${pods[0]}" --timeout 1m workflow count)" 3
exec 2>/dev/null # The shell would list each server that the clean-up kills.
finish
