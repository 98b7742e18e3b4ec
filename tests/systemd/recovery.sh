#!/bin/bash
# The manual's recipes on packaged machines. A Compose application on a and b has rows in PostgreSQL, uploads of another user and
# a host path. Its upgrade from 0.5 is undone and repeated. Then both machines are destroyed, and it is recovered from S3 on c and d.
# rclone and the registry listen on this test's loopback, to which the same ports of each machine's loopback are forwarded.
#   recovery.sh ROOT_DIRECTORY PACKAGE_OF_0.5 NEW_PACKAGE IMAGES      with rclone, socat, docker-registry and docker-compose in PATH
# shellcheck disable=SC2016 # commands for other shells
set -u
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=machines_lib.sh
. "$here/machines_lib.sh"
laptop=$work/laptop/root
repository=s3:http://127.0.0.1:9000/backups
volumes=/var/lib/clusterd-volumes

create_with_ports() { # NAME
	create "$1"
	for port in 5000 9000; do
		nsenter --net --target "${init[$1]}" socat -lf "$work/socat.log" TCP4-LISTEN:$port,bind=127.0.0.1,fork "UNIX-CONNECT:$work/$port" &
	done
}
recipe() { # NAME
	awk -v mark="<!-- recipe: $1 -->" '$0 == mark { found = 1 } found && /^```/ { if (inside++) exit; next } inside' \
		"$here/../../docs/operations/recovery.md"
}
ask() { nsenter --net --target "${init[laptop]}" curl -fsm 20 --noproxy '*' "http://${address[$web]}:8080/cgi-bin/shop?$1"; }
answers() { ask read >/dev/null; }
add_orders() {
	check "the application stores rows and files" 0 stored ask write
	content=$(ask read)
}
has_everything() { # WHEN
	await answers
	check "the application reads every row and file $1" 0 "$content" ask read
}
owners() { on "$1" sh -c "find $volumes/*/*/ -printf '%U:%G\n' | sort -u | xargs"; }
is_upgraded() { ! production status -o json | grep -q '"machine_version":6'; }
is_healthy() { production problems >/dev/null 2>&1; }

mkdir "$work/s3"
rclone serve s3 --config /dev/null --addr 127.0.0.1:9000 --auth-key tester,not-a-real-key "$work/s3" >"$work/s3.log" 2>&1 &
printf 'version: 0.1\nstorage: {filesystem: {rootdirectory: %s}}\nhttp: {addr: "127.0.0.1:5000"}\n' "$work/registry" >"$work/registry.yml"
docker-registry serve "$work/registry.yml" >/dev/null 2>&1 &
for port in 5000 9000; do socat -lf "$work/socat.log" "UNIX-LISTEN:$work/$port,fork" TCP4:127.0.0.1:$port & done
for name in laptop a b; do create_with_ports $name; done
await skopeo copy --quiet --dest-tls-verify=false "oci-archive:$4/postgres.tar" docker://127.0.0.1:5000/postgres:1
cp "$2" "$laptop/old.deb" && cp "$3" "$laptop/new.deb" && cp "$(command -v docker-compose)" "$laptop/usr/bin/"
check "the laptop has the client" 0 "*" on laptop sh -c 'apt-get update && apt-get install -y --no-install-recommends /new.deb'

# --- The application, on release 0.5
install -D /dev/stdin "$laptop/shop/www/cgi-bin/shop" <<'END'
#!/bin/sh
set -e
sql() { psql -qtAh db -U postgres -c "$1"; }
if [ "$QUERY_STRING" = write ]; then
	sql 'CREATE TABLE IF NOT EXISTS orders (id serial, item text); INSERT INTO orders (item) SELECT random() FROM generate_series(1, 5000)'
	for i in $(seq 20); do head -c 50000 /dev/urandom | tee "$(mktemp -p /invoices)" >"$(mktemp -p /var/lib/postgresql)"; done
	answer=stored
else
	rows=$(sql "SELECT count(*), md5(string_agg(item, '' ORDER BY id)) FROM orders")
	files=$(md5sum /invoices/* /var/lib/postgresql/*)
	answer="$rows $(echo "$files" | wc -l) $(echo "$files" | md5sum)"
fi
printf 'Content-Type: text/plain\r\n\r\n%s\n' "$answer"
END
cat >"$laptop/shop/compose.yaml" <<'END'
services:
  db:
    image: 127.0.0.1:5000/postgres:1
    restart: always
    environment: {POSTGRES_PASSWORD: for-the-shop, PGUSER: postgres}
    volumes: [data:/var/lib/postgresql]
    healthcheck: {test: pg_isready -h 127.0.0.1, interval: 2s, start_period: 5m}
    deploy: {placement: {constraints: [node.hostname == a]}}
    x-clusterd: {backup: {data: stop}}
  web:
    image: 127.0.0.1:5000/postgres:1
    restart: always
    init: true
    user: "33:33"
    entrypoint: [httpd, -f, -p, "8080", -h, /www]
    environment: {PGPASSWORD: for-the-shop}
    ports: ["8080:8080"]
    volumes: [./www:/www:ro, uploads:/var/lib/postgresql, /srv/invoices:/invoices]
    healthcheck: {test: pg_isready -h db -U postgres, interval: 2s, start_period: 5m}
    deploy: {placement: {constraints: [node.hostname == b]}}
    x-clusterd: {backup: {uploads: live, /invoices: live}}
volumes: {data: , uploads: }
END
head -c 20000000 /dev/urandom >"$laptop/model"
echo 'job model { exec = ["test", "-s", "model"]  files = ["model"]  retries = 0 }' >"$laptop/model.flow"
printf 'correct horse' >"$laptop/password.txt"
printf '# S3\nAWS_ACCESS_KEY_ID=tester\nAWS_SECRET_ACCESS_KEY=not-a-real-key\n' >"$laptop/s3.env"
for name in a b; do check "$name runs 0.5" 0 "*$name is ready*" production machine add root@$name --root --package /old.deb; done
on a cat /etc/clusterd/secret >"$laptop/secret"
on b install -d -m 700 -o 33 -g 33 /srv/invoices
check "the application starts" 0 "*" production --timeout 5m compose -f /shop/compose.yaml up --wait
check "a job with a stored file runs" 0 "*" production job run /model.flow --wait
web=b
add_orders
check "it reads them" 0 "5000|* 40 *" ask read
on laptop CLUSTERD_CONTEXT=production sh -c 'clusterctl secret put password <password.txt; printf not-a-real-key | clusterctl secret put s3'
check "backups go to S3" 0 "*created the repository*" production backup configure --later --repository $repository --password-secret password \
	--env AWS_ACCESS_KEY_ID=tester --secret AWS_SECRET_ACCESS_KEY=s3 --schedule @yearly

# --- An upgrade is undone
check "the machines are upgraded" 0 "*saved * files*done*" production machine upgrade --package /new.deb --yes
await is_upgraded
check "a repeated add records the cluster's id" 0 "*" production machine add root@a
check "in the configuration" 0 'cluster = "*"' on a grep '^cluster ' /etc/clusterd/clusterd.conf
await answers
add_orders
if on a test -d /var/backups/clusterd; then first=a second=b; else first=b second=a; fi
for name in a b; do
	cp "$2" "$work/$name/root/old.deb"
	check "$name goes back to 0.5" 0 "*downgrading*" on $name package=/old.deb sh -ec "$(recipe downgrade)"
done
check "no task is left" 1 "" pgrep -x 'httpd|postgres'
check "the snapshot is restored" 0 "*" on $first 'snapshot=/var/backups/clusterd/*.db' sh -ec "$(recipe snapshot)"
check "the other machine joins" 0 "*" on laptop first=$first second=$second name=$second sh -ec "$(recipe rejoin)"
check "the cluster is of 0.5" 0 '*"machine_version":6*' production status -o json
has_everything "after the rollback"
check "the stored file is there" 0 "*" production --timeout 2m job dispatch model --wait
check "the upgrade is repeated" 0 "*done*" production machine upgrade --package /new.deb --yes
await is_upgraded

# --- The service keeps the owners on a disk whose root has another group
before=$(owners b)
check "some files are of another user" 0 "*33:33*" owners b
on b sh -c "chown root:root $volumes && systemctl restart clusterd && clusterctl status --wait >/dev/null"
check "a start changes no owner in a volume" 0 "$before" owners b
check "but that of their directory" 0 "root:clusterd 750" on b stat -c '%U:%G %a' $volumes

# --- All machines are lost
await answers
add_orders
check "a backup is taken" 0 "*saved the backup*" production backup run
for name in c d; do create_with_ports $name; done
recover=(production machine recover root@c --name a --package /new.deb --secret-file /secret --repository "$repository" --env-file /s3.env)
check "a cluster that still runs is not recovered" 1 "*still runs on*" "${recover[@]}" --password-file /password.txt
for name in a b; do
	cut_power $name
	umount --lazy "$work/$name/root" && rm -rf "${work:?}/$name"
done
check "a wrong password restores nothing" 1 "*wrong password*was not restored*" "${recover[@]}" --password-file /s3.env
check "and leaves no service that would create a cluster" 1 disabled on c systemctl is-enabled clusterd
check "an unprivileged daemon gets no volume of a root daemon" 1 "*cannot keep the owners*run a as root*not complete*" \
	"${recover[@]}" --password-file /password.txt
check "as root, it gets it" 1 "*restored volume*node b: *not complete*" "${recover[@]}" --password-file /password.txt --root
cut_power c
umount --lazy "$work/c/root" && rm -rf "${work:?}/c"
create_with_ports c
check "the manual's steps recover the cluster" 0 "*restored the host path /srv/invoices*" \
	on laptop first=c second=d package=/new.deb repository=$repository sh -c "$(recipe machines)"
web=d
has_everything "on the new machines"
check "which are all three batches" 0 "15000|* 120 *" ask read
add_orders
check "the stored file is back" 0 "*" production --timeout 2m job dispatch model --wait
check "backups work again" 0 "*saved the backup*" production backup run
create_with_ports a
check "and so does machine add" 0 "*third is ready*" production machine add root@a --name third --package /new.deb
await has_voters 3
check "the context has only the new machines" 0 '*"machines":"root@d,root@c,root@a"*' production context list -o json
id=$(production status -o json | sed -n 's/.*"cluster":\("[^"]*"\).*/\1/p')
for name in c d a; do check "$name knows the new id" 0 "cluster = $id" on $name grep '^cluster ' /etc/clusterd/clusterd.conf; done
check "and so does the context" 0 "" grep -qF "\"cluster_id\":$id" "$laptop/root/.config/clusterd/contexts/production.json"
await is_healthy

# --- The volumes of an unprivileged daemon follow it to root
on a runuser -u clusterd -- mkdir -p $volumes/job/data.0
check "a node switches to root" 0 "*third is ready*" production machine add root@a --root
check "with its volumes" 0 root on a stat -c %U $volumes/job/data.0
check "a purge keeps the secret with the data" 0 "*keeping /etc/clusterd/secret*" on a sh -c 'dpkg -P clusterd && test -s /etc/clusterd/secret'
echo "$passed passed, 0 failed"
