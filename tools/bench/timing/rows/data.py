"""The rows of stored files, volumes, snapshots and backups."""

from ..row import READ, Finds, Row, Tool, succeeds

FILE_BYTES = 150_000
HASH = "$$(sha256sum <$file | cut -c1-64)"
STORE = Tool("openssl sha256, cp and sync", "openssl sha256 $file && cp $file $u.copy && sync $u.copy")
FETCH = Tool("cp and openssl sha256", "cp $file $u.copy && openssl sha256 $u.copy")
TREE = "mkdir $u.tree && split -l 1 -a 3 $file $u.tree/"
SNAPSHOT = Tool("SQLite's backup and sync", "sqlite3 -readonly data/catalog.db '.backup $u.db' && sync $u.db")
VOLUME = "data-volumes/server/data.0"
IMAGE = """mkdir $u.root && cp "$$(command -v busybox)" $u.root && [ -e image.tar ] && exit
    tar -cf $u.tar -C $u.root . && skopeo copy tarball:$u.tar oci-archive:image.tar
    echo 'process InImage(word: Text) -> Text {
        image = "oci-archive:image.tar"  exec = ["/busybox", "echo", word]  stdout = text }
        workflow Imaged(word: Text) -> Text { InImage(word) }' >$u.flow
    clusterctl process register $u.flow"""
RESTIC = "RESTIC_PASSWORD=benchmark restic --repo plain-repository"
REPOSITORY = f"""[ -e repository ] && exit
    {RESTIC} init && mkdir -m 777 repository && echo benchmark | clusterctl secret put password
    clusterctl backup configure --later --repository $directory/repository --password-secret password"""
RESTORED = Finds("^[1-9]", after="sqlite3 $u.data/catalog.db 'SELECT count(*) FROM pi_instance'")
OWN_RESTIC = "RESTIC_PASSWORD=benchmark restic --repo repository --no-lock"
BACKUP = f"""({REPOSITORY}) >/dev/null; [ -e password ] && exit
    echo benchmark >password && tar -c -C {VOLUME} . | clusterctl volume import lost data --node bench
    clusterctl backup run && clusterctl volume delete lost data"""

READS = [
    Row("volume list", READ, Finds("server"), clusterctl="volume list", http="GET /v1/volumes", web="#/volumes"),
    Row("volume size", Tool("du", f"du -s {VOLUME}"), Finds("[1-9]"), linear=True,
        http="GET /v1/volumes/server/data/size"),
    Row("volume export", Tool("tar", f"tar -c -C {VOLUME} . | cat"), Finds("part", "$n"), unit=10, linear=True,
        clusterctl="volume export server data --live", http="GET /v1/volumes/server/data/archive?live=true"),
    Row("snapshot save", SNAPSHOT, succeeds("clusterctl snapshot inspect $u.snapshot"), linear=True,
        clusterctl="snapshot save $u.snapshot"),
]

WRITES = [
    Row("file put", STORE, succeeds(f"clusterctl file get {HASH} $u.back && cmp $file $u.back"), unit=FILE_BYTES,
        linear=True, clusterctl="file put $file", http="POST /v1/files?name=input <$file", sdk="upload('$file')"),
    Row("file get", FETCH, succeeds("cmp $file $u.back"), unit=FILE_BYTES, linear=True,
        before=f"clusterctl file put $file >/dev/null; echo {HASH}", clusterctl="file get $it $u.back",
        sdk="download({'name': 'input', 'size': $n, 'sha256': '$it'}, '$u.back')"),
    Row("file download", FETCH, Finds("[a-z]{99}", "$lines"), unit=FILE_BYTES, linear=True,
        before=f"clusterctl file put $file >/dev/null; echo {HASH}", http="GET /v1/files/$it"),
    Row("file list", READ, Finds("[0-9] [KM]?i?B"), before="clusterctl file put $file", clusterctl="file list"),
    Row("directory upload", Tool("cp -r and sync", "cp -r $u.tree $u.copy && sync $u.copy/* $u.copy"),
        Finds("sha256", "$lines"), unit=200, linear=True, before=TREE,
        sdk="upload_directory('$u.tree')"),
    Row("step with files", Tool("2 copies with hash and sync, and a copy", f"{STORE.command}; {STORE.command}; "
                                f"{FETCH.command}"), succeeds("cmp $file $u.out/copy.txt"), unit=FILE_BYTES,
        linear=True, clusterctl="workflow start Copier $file --wait --output-dir $u.out"),
    Row("volume import", Tool("tar and sync", "mkdir $u.copy && tar -xf $u.tar -C $u.copy && sync -f $u.copy"),
        Finds("/a[a-z]{2}", "$lines",
              after="clusterctl volume export $u data | tar -t"), unit=500, linear=True,
        before=f"{TREE} && tar -cf $u.tar -C $u.tree .", cleanup="clusterctl volume delete $u data",
        clusterctl="volume import $u data --node bench <$u.tar"),
    Row("step in an image", Tool("bwrap", "bwrap --unshare-all --ro-bind $u.root / /busybox echo $u"), Finds("$u"),
        before=IMAGE, clusterctl="workflow start Imaged $u --wait"),
    Row("compose convert", READ, Finds("job ", "$n"), linear=True,
        before="""seq -f '"s%g":{"image":"box"}' $n | paste -sd, | sed 's/.*/{"name":"a","services":{&}}/' >$u.json""",
        clusterctl="compose convert --offline --json $u.json"),
    Row("snapshot restore", Tool("openssl sha256, cp and sync", "openssl sha256 $u.saved && cp -r $u.saved* $u.copy && "
                                 "sync -f $u.copy"), RESTORED, linear=True,
        before="clusterctl snapshot save $u.saved; mkdir $u.copy",
        clusterctl="snapshot restore $u.saved --data-dir $u.data"),
    Row("backup run", Tool("restic", f"{RESTIC} backup data/catalog.db"),
        Finds("complete", after="clusterctl backup list"), linear=True, before=REPOSITORY, clusterctl="backup run"),
    Row("backup list", READ, Finds("complete"), before=BACKUP, clusterctl="backup list"),
    Row("backup verify", Tool("restic check", f"{OWN_RESTIC} check --read-data"), Finds("verified \\d+ backup"),
        linear=True, before=BACKUP, clusterctl="backup verify"),
    Row("backup restore", Tool("restic restore and sync", f"{OWN_RESTIC} restore latest --tag complete --target $u.copy"
                               " && sync -f $u.copy"), RESTORED, linear=True,
        before=BACKUP, clusterctl="backup restore --data-dir $u.data --repository repository --password-file password"),
    Row("backup restore of a volume", Tool("restic dump, tar and sync", f"mkdir $u.copy && {OWN_RESTIC} dump latest "
        "--tag volume=lost/data.0 /volume.tar | tar -x -C $u.copy && sync -f $u.copy"),
        Finds("part", "$n", after="clusterctl volume export lost data | tar -t"), unit=10, linear=True, before=BACKUP,
        cleanup="clusterctl volume delete lost data", clusterctl="backup restore --volume lost/data"),
]
