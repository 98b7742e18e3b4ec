#!/bin/bash
# Contexts choose the cluster only when they are named, and `machine add --print` prints a script without credentials.
# tests/systemd/machines.sh runs that script. contexts.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1
export XDG_CONFIG_HOME=$work/config
(umask 077 && head -c 32 /dev/urandom | base64 >secret)
start_node --secret-file secret
ctl kv put color blue >/dev/null
said() { "$CLUSTERCTL" --timeout $((60 * slowness))s "$@" 2>&1; echo "exit $?"; }
address=$(head -n 1 "$data/endpoint")

# Whatever is not sent through the context goes to a data directory without a node.
export CLUSTERD_DATA_DIR=$work/nothing
has "a context needs a token" "$(said context set prod --address "$address")" "needs --token-file"
has "its name is no path" "$(said context set ../prod --address "$address" --token-file "$data/token")" "the name of a context has"
"$CLUSTERCTL" context set prod --address "$address" --token-file - <"$data/token"
same "only its owner can read it" "$(stat -c %a config/clusterd/contexts/prod.json)" 600
has "it does not apply unless it is named" "$(said kv get color)" "exit 3"
has "--context wins over a local node" "$(said --context prod kv get color)" blue
has "so does CLUSTERD_CONTEXT" "$(CLUSTERD_CONTEXT=prod said kv get color)" blue
both=$(CLUSTERD_CONTEXT=prod CLUSTERD_TOKEN=wrong said kv get color)
has "it wins over other variables" "$both" blue
has "and says so" "$both" "ignoring CLUSTERD_TOKEN"
has "--data-dir wins over the variable" "$(CLUSTERD_CONTEXT=prod said --data-dir nothing kv get color)" "exit 3"
has "--address does not get its token" "$(CLUSTERD_CONTEXT=prod said --address "$address" kv get color)" "authentication failed"
has "two options conflict" "$(said --context prod --data-dir "$data" status)" "exit 2"
has "a misspelled context reaches no node" "$(CLUSTERD_DATA_DIR=$data CLUSTERD_CONTEXT=prd said status)" "there is no context prd"
"$CLUSTERCTL" context set prod --url http://127.0.0.1:1
same "a change keeps the rest, and the list has no token" "$(CLUSTERD_CONTEXT=prod "$CLUSTERCTL" context list -o json)" \
	"[{\"name\":\"prod\",\"current\":true,\"address\":\"$address\",\"url\":\"http://127.0.0.1:1\",\"machines\":\"\"}]"

"$CLUSTERCTL" --timeout $((60 * slowness))s --context prod machine add root@192.0.2.1 --name n2 --print >add.sh
sh -n add.sh || fail "the script has a syntax error"
has "the script joins the context's nodes" "$(cat add.sh)" "join='\"$address\"'"
has "and knows their cluster" "$(cat add.sh)" "cluster='$(sql "SELECT value FROM meta WHERE key = 'cluster_id'")'"
same "it has neither the secret nor the token" "$(grep -cF -f secret -f "$data/token" add.sh)" 0
has "that of a new context creates a cluster" "$(said --context new machine add root@192.0.2.1 --print)" "first='yes'"
has "but not the context" "$(said --context new status)" "there is no context new"
has "a machine is no option of ssh" "$(said --context new machine add --print -- -v)" "is not USER@HOST"
has "a package must be one" "$(said --context new machine add root@192.0.2.1 --print --package add.sh)" "not a Debian package"

# This ssh connects nowhere, and ends like a script that has refused the machine.
mkdir bin
cat >bin/ssh <<'END'
#!/bin/sh
[ "$1" != -G ] || exec printf 'user root\nhostname 127.0.0.1\n'
cat >/dev/null
exit 77
END
chmod +x bin/ssh
printf '!<arch>\ndebian-binary' >clusterd.deb
refused_add() { PATH=$work/bin:$PATH said --context "$1" machine add root@127.0.0.1 --package clusterd.deb; }
has "a machine can be refused" "$(refused_add new)" "the script failed"
has "that leaves no new context" "$(said --context new status)" "there is no context new"
(umask 077 && echo '{"url": "http://127.0.0.1:2"}' >config/clusterd/contexts/begun.json)
has "it is also refused for a context without a cluster" "$(refused_add begun)" "the script failed"
has "which stays" "$(said context list)" "http://127.0.0.1:2"
with_ssh() { PATH=$work/bin:$PATH said "$@"; }
has "a recovery on such a machine fails too" "$(with_ssh --context new machine recover root@127.0.0.1 --package clusterd.deb \
	--secret-file secret --repository "$work/repository" --password-file secret)" "the script failed"
(umask 077 && echo '{"machines": "root@127.0.0.1", "address": "127.0.0.1:2,127.0.0.2:2"}' >config/clusterd/contexts/down.json)
has "an upgrade names the machine that fails" "$(with_ssh --context down machine upgrade --package clusterd.deb)" \
	"nothing was upgraded, because root@127.0.0.1 is down"
same "a machine is forgotten" "$(with_ssh --context down machine forget root@127.0.0.1)" "exit 0"
has "with its address" "$(said context list -o jsonl | grep '"down"')" '"address":"127.0.0.2:2","url":"","machines":""'

ctl registry login 127.0.0.1:1 --username robot <<<password >/dev/null 2>&1
has "a login to a registry is a secret of the cluster" "$(ctl secret list)" clusterd.registry.127.0.0.1
ctl registry logout 127.0.0.1:1 >/dev/null
same "a logout deletes it" "$(sql "SELECT count(*) FROM secret")" 0

echo '{' >config/clusterd/contexts/broken.json
has "a damaged context is named" "$(said --context broken status)" "broken.json is not a JSON object"
"$CLUSTERCTL" context remove prod
has "a context can be removed" "$(said --context prod status)" "there is no context prod"
finish
