# shellcheck shell=bash disable=SC2034,SC2154 # variables shared with tools/bench/compare
# Key writes to three members of etcd, with TLS on all connections and on none. builds.sh measures clusterd, which always
# uses TLS.

etcd_puts() { "$build/tools/bench/etcd-puts" "$@" "$members"; } # [--tls FILE] ADDRESSES CONNECTIONS WARM-UP SECONDS

start_etcd() { # http|https
	local i tls=()
	if [ "$1" = https ]; then
		openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=etcd \
			-addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out cert.pem 2>>node.log || fail "cannot create a certificate"
		tls=(--cert-file cert.pem --key-file key.pem --peer-cert-file cert.pem --peer-key-file key.pem
			--peer-trusted-ca-file cert.pem --peer-client-cert-auth)
	fi
	for i in 1 2 3; do
		etcd --name "m$i" --data-dir "m$i" --log-level error --logger zap --initial-cluster-state new "${tls[@]}" \
			--initial-cluster "m1=$1://127.0.0.1:2391,m2=$1://127.0.0.1:2392,m3=$1://127.0.0.1:2393" \
			--initial-advertise-peer-urls "$1://127.0.0.1:239$i" --listen-peer-urls "$1://127.0.0.1:239$i" \
			--listen-client-urls "$1://127.0.0.1:238$i" --advertise-client-urls "$1://127.0.0.1:238$i" \
			--listen-metrics-urls "http://127.0.0.1:237$i" >>node.log 2>&1 &
	done
}

measure_etcd() { # tls|plain [leader]
	local i members addresses=127.0.0.1:2381,127.0.0.1:2382,127.0.0.1:2383 scheme=http client=()
	[ "$1" = plain ] || scheme=https client=(--tls cert.pem)
	start_etcd $scheme
	members=$(jobs -p | paste -sd ,)
	wait_for "etcd serves" etcd_puts "${client[@]}" "$addresses" 3 0 0.2 2>/dev/null
	for i in ${2:+1 2 3}; do
		curl -s "http://127.0.0.1:237$i/metrics" | grep -q '^etcd_server_is_leader 1' && addresses=127.0.0.1:238$i
	done
	[[ -z ${2:-} || $addresses != *,* ]] || fail "etcd has no leader"
	etcd_puts "${client[@]}" "$addresses" 64 2 "$seconds" | awk '{ print $1, $3, $5 }'
}

etcd_ratios() { # TITLE [leader]
	local mode title
	has_bench etcd && needs etcd "install etcd, curl, openssl and libnghttp2-dev, and configure and build again" \
		etcd curl openssl "$build/tools/bench/etcd-puts" || return
	etcd --version | head -n 1
	for mode in tls plain; do
		title="$1, $([ $mode = tls ] && echo with || echo without) TLS"
		ratio "$title: puts/s" rate "puts build 3${2:+ $2}" "etcd $mode${2:+ $2}"
		ratio "$title: p99 ms" latency "puts build 3${2:+ $2}" "etcd $mode${2:+ $2}"
	done
}

plan_etcd() { etcd_ratios etcd; }
plan_etcd-leader() { etcd_ratios "etcd's leader" leader; }
