"""Prints a base backup of this replica, as the archive of a volume that has it in the directory `restored`."""

import os
import subprocess
import sys
import tarfile
from contextlib import closing

import psycopg2

with closing(psycopg2.connect(host="/tmp", user="postgres")) as connection:
    # The temporary slot keeps the WAL, which a checkpoint would otherwise remove during the copy.
    connection.autocommit = True
    connection.cursor().execute("SELECT pg_create_physical_replication_slot('backup_' || pg_backend_pid(), true, true)")
    command = ["pg_basebackup", "-h/tmp", "-Upostgres", "-Ft", "-Xfetch", "-cfast", "-D-", "--no-manifest"]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as copy:
        with tarfile.open(fileobj=copy.stdout, mode="r|") as source, \
                tarfile.open(fileobj=sys.stdout.buffer, mode="w|", format=tarfile.GNU_FORMAT) as target:
            directory = tarfile.TarInfo("restored")
            directory.type, directory.mode = tarfile.DIRTYPE, 0o700
            directory.uid, directory.gid = os.getuid(), os.getgid()
            target.addfile(directory)
            for entry in source:
                entry.name = os.path.normpath(f"restored/{entry.name}")
                target.addfile(entry, source.extractfile(entry) if entry.isfile() else None)
        copy.communicate()
sys.exit(copy.returncode)
