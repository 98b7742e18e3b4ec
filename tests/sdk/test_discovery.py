"""Where the SDK looks for a local node, and for the program of one."""

import contextlib
import json
import os
import pickle
import sysconfig

import clusterd
import pytest
from clusterd.testing import Node


def test_the_service_is_used_when_nothing_else_is_given(tmp_path, monkeypatch, caplog):
    def write_node(directory, url):
        (tmp_path / directory).mkdir()
        (tmp_path / directory / "http-endpoint").write_text(url + "\n")
        (tmp_path / directory / "token").write_text(directory + "\n")

    for name in "CLUSTERD_URL", "CLUSTERD_TOKEN", "CLUSTERD_DATA_DIR":
        monkeypatch.delenv(name, raising=False)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(clusterd.local, "SERVICE_DIRECTORY", tmp_path / "service")
    with pytest.raises(clusterd.Error, match="clusterd-data"):
        clusterd.Client().workers()
    write_node("service", "http://service.invalid")
    assert clusterd.Client().transport.node.url == "http://service.invalid"
    with pytest.raises(clusterd.Error, match="elsewhere"):
        clusterd.Client(data_dir="elsewhere").workers()
    assert not caplog.text
    (tmp_path / "clusterd-data").mkdir()
    with pytest.raises(clusterd.Error, match="clusterd-data.*start a node there"):
        clusterd.Client().transport
    (tmp_path / "clusterd-data").rmdir()
    write_node("clusterd-data", "http://local.invalid")
    assert clusterd.Client().transport.node.url == "http://local.invalid"


def test_an_address_for_clusterctl_must_be_that_of_the_local_node(tmp_path, monkeypatch, caplog):
    for name, text in {"http-endpoint": "http://local.invalid", "token": "secret"}.items():
        (tmp_path / name).write_text(text)
    monkeypatch.setenv("CLUSTERD_DATA_DIR", str(tmp_path))
    monkeypatch.setenv("CLUSTERD_ADDRESS", "other.invalid:9170")
    monkeypatch.setenv("CLUSTERD_URL", "http://other.invalid")
    for options in {}, {"urls": "http://given.invalid"}, {"data_dir": tmp_path}:
        clusterd.Client(**options)
    assert not caplog.text
    monkeypatch.delenv("CLUSTERD_URL")
    for endpoint, address, is_own in [
        ("127.0.0.1:9170", "other.invalid:9170", False), ("127.0.0.1:9170", "127.0.0.1:9171", False),
        ("127.0.0.1:9170", f"{tmp_path}/other/clusterd.sock", False), ("0.0.0.0:9170", "192.0.2.1:9170", False),
        ("127.0.0.1:9170", "other.invalid:9170,localhost:9170", True), ("0.0.0.0:9170", "127.0.0.1:9170", True),
        ("127.0.0.1:9170", f"{tmp_path}/clusterd.sock", True),
    ]:
        (tmp_path / "endpoint").write_text(endpoint)
        monkeypatch.setenv("CLUSTERD_ADDRESS", address)
        client = clusterd.Client()
        with contextlib.nullcontext() if is_own else pytest.raises(clusterd.Error, match="set CLUSTERD_URL to"):
            assert client.transport.node.url == "http://local.invalid"


def test_a_context_applies_only_when_it_is_named(tmp_path, monkeypatch, caplog):
    def chosen(**options):
        transport = clusterd.Client(**options).transport
        return transport.node.url, transport.token

    contexts = tmp_path / "clusterd" / "contexts"
    contexts.mkdir(parents=True)
    (contexts / "prod.json").write_text(json.dumps({"url": "http://prod.invalid", "token": "saved"}))
    (contexts / "bare.json").write_text(json.dumps({"address": "prod.invalid:9189", "url": "", "token": "saved"}))
    for name, text in {"http-endpoint": "http://local.invalid", "token": "local"}.items():
        (tmp_path / name).write_text(text)
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    monkeypatch.setenv("CLUSTERD_DATA_DIR", str(tmp_path))
    assert chosen() == ("http://local.invalid", "local")
    monkeypatch.setenv("CLUSTERD_CONTEXT", "prod")
    assert chosen() == ("http://prod.invalid", "saved")
    assert chosen(urls="http://given.invalid") == ("http://given.invalid", "local")
    assert chosen(data_dir=tmp_path) == ("http://local.invalid", "local")
    monkeypatch.setenv("CLUSTERD_URL", "http://other.invalid")
    assert chosen() == ("http://prod.invalid", "saved")
    assert "ignoring CLUSTERD_URL" in caplog.text
    for name, message in {"prd": "cannot read the context prd", "bare": "has no URL", "../x": "not the name"}.items():
        monkeypatch.setenv("CLUSTERD_CONTEXT", name)
        with pytest.raises(clusterd.Error, match=message):
            clusterd.Client().get("color")


def test_a_test_node_is_found_among_the_scripts_of_the_environment(tmp_path, monkeypatch):
    (tmp_path / "clusterd").symlink_to(os.environ["CLUSTERD_PROGRAM"])
    monkeypatch.delenv("CLUSTERD_PROGRAM")
    monkeypatch.setenv("PATH", str(tmp_path / "nothing"))
    monkeypatch.setattr(sysconfig, "get_path", lambda *_: str(tmp_path))
    with Node() as node:
        assert node.client.workers() == []


def test_a_context_with_an_id_skips_other_clusters(tmp_path, monkeypatch):
    path = tmp_path / "clusterd" / "contexts" / "prod.json"
    path.parent.mkdir(parents=True)
    with Node() as node, Node() as other:
        monkeypatch.setattr(clusterd.surroundings, "current", lambda: None)  # They stand for real clusters.
        monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
        monkeypatch.setenv("CLUSTERD_CONTEXT", "prod")
        own, wrong = node.client.transport, other.client.transport
        saved = {"token": own.token, "cluster_id": own.request("GET", "/v1/status")["cluster"]}
        path.write_text(json.dumps({**saved, "url": f"{wrong.node.url},{own.node.url}"}))
        assert clusterd.Client().transport.request("GET", "/v1/status")["cluster"] == saved["cluster_id"]
        path.write_text(json.dumps({**saved, "url": wrong.node.url, "token": wrong.token}))
        with pytest.raises(clusterd.Error, match="another cluster"):
            pickle.loads(pickle.dumps(clusterd.Client(retry_for=0))).workers()
