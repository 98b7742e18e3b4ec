#!/bin/bash
# What a repository does to a run: a temporary error, locks, a refusal to delete, and damage.
# Usage: backup_trouble.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/backup/backup_lib.sh
. "$(dirname "$0")/backup_lib.sh"
installed restic || exit 77

# restic's REST protocol on the directory `repository`. The files `busy` and `append-only` change its answers.
cat >server.py <<'PYTHON'
import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from json import dumps
from pathlib import Path


class Handler(BaseHTTPRequestHandler):
    def answer(self, status, body=b"", kind="application/octet-stream"):
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Content-Type", kind)
        self.end_headers()
        self.wfile.write(body if self.command != "HEAD" else b"")

    def serve(self):
        path = Path("repository" + self.path)
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if os.path.exists("busy"):
            os.remove("busy")
            self.answer(503)
        elif "?" in self.path:
            self.answer(200)
        elif self.command == "POST":
            path.parent.mkdir(parents=True, exist_ok=True)
            Path("repository/part" + path.name).write_bytes(body)
            Path("repository/part" + path.name).rename(path)
            self.answer(200)
        elif self.path.endswith("/"):
            files = [{"name": file.name, "size": file.stat().st_size} for file in path.glob("*")]
            self.answer(200, dumps(files).encode(), "application/vnd.x.restic.rest.v2")
        elif not path.exists():
            self.answer(404)
        elif self.command == "DELETE":
            refuses = os.path.exists("append-only") and "/locks/" not in self.path
            self.answer(403 if refuses else path.unlink() or 200)
        else:
            first, last = self.headers.get("Range", "bytes=0-")[6:].split("-")
            self.answer(206 if last else 200, path.read_bytes()[int(first) : int(last) + 1 if last else None])

    do_GET = do_HEAD = do_POST = do_DELETE = serve


server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
Path("port").write_text(str(server.server_port))
server.serve_forever()
PYTHON
python3 server.py 2>/dev/null &
until_true "the server listens" test -s port
export RESTIC_REPOSITORY RESTIC_PASSWORD_FILE=$work/password.txt
RESTIC_REPOSITORY=rest:http://127.0.0.1:$(cat port)/

start a
of a status --wait >/dev/null
of a secret put pw <password.txt >/dev/null
of a setting set problem_after 0s
configure() { backup configure --later --repository "$RESTIC_REPOSITORY" --password-secret pw "$@"; }
job_file db 'job db { type = service volumes = {data: "data"} backup = {data: live}
	exec = ["sh", "-c", "head -c 3M /dev/urandom >data/rows; touch data/ready; exec sleep 1000"] }'
run_job a db >/dev/null
until_true "the volume is written" test -e a-volumes/db/data.0/ready
succeeds "a repository is created" "created" configure --keep-last 1 --verify-every 1ms --verify-parts 2
touch busy
succeeds "one 503 does not fail a run" "verified part 1 of 2" backup run

# --- Locks. This restic has one until its input ends.
mkfifo input
restic backup --quiet --stdin <input >/dev/null 2>&1 &
other=$!
exec 3>input
has_lock() { [ -n "$(ls repository/locks)" ]; }
until_true "another program locks the repository" has_lock
backup run >run.log 3>&- &
run=$!
until_true "a run waits" grep -q "waiting for the lock" run.log
has_lock || fail "a live lock was removed"
kill -9 $other
wait $other 2>/dev/null
exec 3>&-
wait $run || fail "the lock of an ended process has failed the run: $(cat run.log)"
has "and then verifies the next part" "$(cat run.log)" "verified part 2 of 2"

# --- An append-only repository
touch append-only
fails "a refusal to delete names the remedy" "configure with --no-prune" backup run
until_true "so does the problem" has_problem "no-prune"
succeeds "which is taken" "Backups run" configure --no-prune --verify-every 1ms --verify-parts 1
succeeds "runs work again" "saved the backup" backup run
same "and remove nothing" "$(backups_listed complete)" 3
rm append-only

# --- Damage
succeeds "pruning is turned on" "Backups run" configure --keep-last 1 --verify-every 1ms --verify-parts 1
damaged_packs=$(find repository/data -type f -size +2M -printf %f)
printf damage | dd of="repository/data/$damaged_packs" bs=1 seek=1000000 conv=notrunc status=none
succeeds "a run finds it" "the repository is damaged" backup run
until_true "it is a problem" has_problem repository_damaged
same "no backup is removed" "$(backups_listed complete)" 4
fails "a verification on request fails" "cannot verify the repository" backup verify
has_problem repository_damaged || fail "the problem has ended without a repair"
clusterctl() { "$CLUSTERCTL" --data-dir "$work/a" "$@"; }
if restic repair packs --help >/dev/null 2>&1; then name=repair; else name=old-repair; fi
[ $name = repair ] || rm "repository/data/$damaged_packs"
(set -e && eval "$(recipe $name)") >repair.log 2>&1
has "the manual's repair works" "$(tail -n 1 repair.log)" "verified"
until_true "and ends the problem" eval '! has_problem repository_damaged'
finish
