#!/bin/bash
# An uploaded image and the build of a worker job come back from a backup, although their sources are gone.
# Usage: backup_builds.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034 # used by the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
source=$(cd "$(dirname "$0")/../../.." && pwd)
# shellcheck source=tests/cluster/images/images_lib.sh
. "$source/tests/cluster/images/images_lib.sh"
installed restic || exit 77
export XDG_CACHE_HOME=$work/cache RESTIC_PASSWORD=a-password

start_node
head -c 3000000 /dev/urandom >base/large
make_image image.tar '{}' base
echo 'job size { image = "oci-archive:image.tar" exec = ["wc", "-c", "/large"] }' >size.flow
ctl process register size.flow >/dev/null || fail "cannot register the image"

mkdir project
cp -r "$source/sdk/python/clusterd" project/
head -c 2000000 /dev/urandom >project/model
cat >project/main.py <<'PYTHON'
import os

import clusterd

worker = clusterd.Worker()


@worker.workflow
async def weigh(ctx: clusterd.Context) -> int:
    await ctx.signal("go")
    return await ctx.run("size", lambda: os.path.getsize("prepared"))


worker.run()
PYTHON
(cd project && ctl deploy --name scale --prepare 'cp model prepared' -- python3 main.py) >deploy.log 2>&1 ||
	fail "cannot deploy"
id=$(ctl workflow start Weigh) || fail "cannot start the function"

printf %s "$RESTIC_PASSWORD" | ctl secret put pw >/dev/null
ctl backup configure --later --repository "$work/repository" --password-secret pw 2>backup.log || fail "cannot configure"
ctl backup run 2>backup.log || fail "cannot take a backup"
ctl job stop scale
ctl job wait scale 2>/dev/null
stop_node
rm -rf "$data" base image.tar project
ctl backup restore --repository "$work/repository" >restore.log 2>&1 || fail "cannot restore"
start_node

job=$(ctl job dispatch size --wait) || fail "the image does not run"
same "the image is back" "$(ctl job logs "$job")" "3000000 /large"
ctl workflow signal "$id" go
same "the build is back, and is prepared again" "$(ctl workflow wait "$id")" 2000000
finish
