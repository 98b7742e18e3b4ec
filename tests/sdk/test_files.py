"""Files and directories in declarations, clients, steps, pool programs and simulations."""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Optional, TypedDict

import clusterd
import pytest
from clusterd import Directory, File, digests, directories, files
from clusterd.definitions import PLAIN_FILE
from clusterd.testing import Node, Simulation

worker = clusterd.Worker()


class PlainFile(TypedDict):
    name: str
    size: int
    sha256: str


class Labelled(File):
    label: str


@worker.step(retries=0)
def extend(tree: Directory, extra: Optional[File] = None) -> Directory:
    call = clusterd.current_call()
    path = call.input_directory(tree)
    if extra:
        call.input_file(extra).rename(path / "extra")
    return call.output_directory(path)


@worker.step(retries=0)
def script() -> File:
    path = clusterd.current_call().directory / "script"
    path.write_text("true")
    path.chmod(0o755)
    return clusterd.current_call().output_file(path, keep_mode=True)


@worker.workflow
async def extended(ctx: clusterd.Context, tree: Directory) -> Directory:
    return await ctx.call(extend, tree, await ctx.call(script))


class Reversed:
    def encode(self, data):
        return b"key1" + data[::-1]

    def decode(self, data):
        return data[4:][::-1]


@pytest.fixture
def tree(tmp_path):
    root, umask = tmp_path / "tree", os.umask(0o022)
    (root / "a/hollow").mkdir(parents=True)
    for path, mode in {"a/private": 0o600, "a.txt": 0o644, "é": 0o755}.items():
        (root / path).write_text(path)
        (root / path).chmod(mode)
    yield root
    os.umask(umask)


def contents(root):
    return {
        str(path.relative_to(root)): path.is_file() and (path.read_text(), path.stat().st_mode & 0o777)
        for path in root.rglob("*")
    }


def test_a_directory_passes_through_steps_on_a_node_and_in_a_simulation(tree, tmp_path):
    expected = {**contents(tree), "extra": ("true", 0o755)}
    simulation = Simulation()
    simulated = simulation.run(extended, simulation.client.upload_directory(tree))
    assert contents(simulation.client.download_directory(simulated, tmp_path / "simulated")) == expected
    with Node() as node:
        assert "(tree: Directory) -> Directory" in [each["signature"] for each in worker.register()]
        node.serve(worker)
        value = node.client.upload_directory(tree)
        assert node.client.run(extended, value) == simulated
        assert contents(node.client.download_directory(simulated, tmp_path / "real")) == expected

        # The node lists the directory that a pool program returns, and must arrive at the same value.
        (tmp_path / "pool.py").write_text(
            "import clusterd\nworker = clusterd.Worker()\n@worker.process('Pass')\ndef same(tree):\n"
            "    call = clusterd.current_call()\n"
            "    assert (call.input_directory(tree) / 'a/hollow').is_dir()\n"
            f"    return call.output_directory({str(tree)!r})\nworker.run()\n"
        )
        command = ["env", f"PYTHONPATH={Path(clusterd.__file__).parents[1]}", sys.executable, "-B", "pool.py"]
        node.client.register(f"""import Directory
            process Pass(tree: Directory) -> Directory {{
              pool = {json.dumps(command)}  files = ["pool.py"]  retries = 0
            }}
            workflow Pooled(tree: Directory) -> Directory {{ Pass(tree) }}""", files={"pool.py": tmp_path / "pool.py"})
        assert node.client.run("Pooled", {"tree": value}) == value


def test_a_file_may_have_any_name_and_clusterctl_saves_it_inside_the_directory(tree, tmp_path):
    loose = clusterd.Worker()

    @loose.task(retries=0)
    def rename(file: File, names: list[str]) -> list[File]:
        return [{**file, "name": name} for name in names]

    @loose.task
    def read(file: File) -> str:
        call = clusterd.current_call()
        return str(call.input_file(file).relative_to(call.directory).parts[1:])

    with Node() as node:
        node.serve(loose)
        stored = node.client.upload(tree / "é")
        for name in "../../a", f"{tmp_path}/a", "a/":
            assert node.client.run(read, {**stored, "name": name}) == "('a',)"
        for name in "", ".", "..", "/", "a/..":
            with pytest.raises(clusterd.Error, match=f"cannot save the File {name!r}"):
                node.client.run(read, {**stored, "name": name})
        with pytest.raises(clusterd.Error, match="upload"):
            node.client.start(rename, {"name": "a/b", "size": 5, "sha256": "ab" * 32}, [])
        odd = {"name": "", "size": -1, "sha256": "?"}
        assert node.client.run(rename, odd, ["c", ".."]) == [{**odd, "name": "c"}, {**odd, "name": ".."}]
        program = Path(os.environ["CLUSTERD_PROGRAM"]).parents[2] / "tools/clusterctl/clusterctl"
        names = json.dumps(["may/a", "../../b", f"{tmp_path}/c", "june/a"])
        workflow = [program, "--data-dir", node.directory, "workflow"]
        subprocess.run([*workflow, "start", "Rename", tree / "é", names, "--key", "k"], check=True)
        subprocess.run([*workflow, "wait", "k", "--output-dir", tmp_path / "out/flat",
                        "--output-tree", tmp_path / "out/tree"], check=True)
        subprocess.run([*workflow, "start", "Rename", tree / "é", '["", "..", "../.."]', "--key", "bad"], check=True)
        for flag in "--output-dir", "--output-tree":
            ended = subprocess.run([*workflow, "wait", "bad", flag, tmp_path / "out/bad"], capture_output=True)
            assert ended.returncode != 0 and b"has an invalid name" in ended.stderr
    saved = {path: content for path, content in contents(tmp_path / "out").items() if content}
    paths = "flat/a flat/b flat/c flat/a-2 tree/0/a tree/1/b tree/2/c tree/3/a"
    assert saved == dict.fromkeys(paths.split(), ("é", 0o755))
    assert sorted(os.listdir(tmp_path)) == ["out", "tree"]


@pytest.mark.parametrize("is_encrypted", [False, True])
def test_clusterctl_downloads_a_result_that_is_larger_than_value_max(tree, tmp_path, monkeypatch, is_encrypted):
    def clusterctl(*words):
        program = Path(os.environ["CLUSTERD_PROGRAM"]).parents[2] / "tools/clusterctl/clusterctl"
        return subprocess.run([program, "--data-dir", node.directory, *words], capture_output=True, text=True)

    for number in range(40):
        (tree / str(number)).write_text("a")
    monkeypatch.setattr(clusterd.coding, "USUAL_BYTES", 0)
    with Node(codec=Reversed() if is_encrypted else None) as node:
        assert clusterctl("setting", "set", "value_max", "4096").returncode == 0
        node.serve(worker)
        instance = node.client.start(extended, node.client.upload_directory(tree))
        ended = clusterctl("workflow", "wait", str(instance), "--output-tree", tmp_path / "out")
    assert ("$encoded" in ended.stdout) == is_encrypted
    if is_encrypted:
        assert ended.returncode == 1 and "the result is encrypted" in ended.stderr
    else:
        assert contents(tmp_path / "out/tree") == {**contents(tree), "extra": ("true", 0o755)}, ended.stderr


def test_a_single_file_has_a_mode_only_on_request(tree, tmp_path, monkeypatch):
    monkeypatch.setattr(files, "PART_BYTES", 4)
    client = Simulation().client
    assert "mode" not in client.upload(tree / "é")
    private = client.upload(tree / "a/private", keep_mode=True)
    assert client.download(private, tmp_path / "x").stat().st_mode & 0o777 == 0o644
    assert client.download(private, tmp_path / "x", keep_mode=True).stat().st_mode & 0o777 == 0o600
    with pytest.raises(clusterd.APIError, match="has no file"):
        Simulation().client.download(private, tmp_path / "x")
    with Simulation() as outer:
        inherited = Simulation().client.download(outer.client.upload(tree / "a/private"), tmp_path / "x")
        assert inherited.read_text() == "a/private"


@pytest.mark.parametrize("path", ["../out", "a/../../out", "{outside}/out", "", "link/out"])
def test_no_path_leaves_the_target(tree, tmp_path, path):
    client, path = Simulation().client, path.format(outside=tmp_path)
    (tree / "link").symlink_to(tmp_path)
    file = client.upload(tree / "a.txt")
    for members in {"files": [{"path": path, "file": file}], "empty": []}, {"files": [], "empty": [path]}:
        with pytest.raises(clusterd.NonRetryableError):
            client.download_directory({"name": "tree", **members}, tree)
    assert os.listdir(tmp_path) == ["tree"]


def test_an_upload_refuses_what_a_node_would(tree, monkeypatch):
    client = Simulation().client
    monkeypatch.setattr(directories, "ENTRIES_MAX", 5)
    client.upload_directory(tree)
    os.mkfifo(tree / "a/pipe")
    with pytest.raises(clusterd.NonRetryableError, match="more than 5 entries"):
        client.upload_directory(tree)
    with pytest.raises(clusterd.NonRetryableError, match="neither a regular file"):
        client.upload_directory(tree / "a")


def test_an_offer_has_the_plain_forms_of_stored_definitions():
    parameters = worker.definitions["Extend"].offer()["parameters"]
    assert [each["type"] for each in parameters] == ["json", {"optional": PLAIN_FILE}]


def test_the_mode_changes_no_signature():
    def labelled() -> Labelled: ...

    assert digests.digest(list[File]) == digests.digest(list[PlainFile])
    declared = clusterd.definitions.definition_of(labelled, "step").declaration()
    assert declared["result"] == {"record": [*PLAIN_FILE["record"], {"name": "label", "type": "text"}]}


@pytest.mark.parametrize("first_line", ["", "from __future__ import annotations"])
def test_a_field_of_the_program_that_is_named_mode_stays(first_line):
    names = {"File": File, "TypedDict": TypedDict, "__name__": __name__}
    exec(f"{first_line}\nclass Own(TypedDict): mode: str\nclass Labelled(File): label: str", names)
    assert [files.is_file_mode(names[name], "mode") for name in ("Own", "Labelled")] == [False, True]
