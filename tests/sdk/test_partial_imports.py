"""A module is in `sys.modules` while another thread is still importing it, so it may lack its members."""

import sys
import types

import pytest

from clusterd import django_connections, json_text, sending


@pytest.fixture
def being_imported(monkeypatch):
    return lambda name: monkeypatch.setitem(sys.modules, name, types.ModuleType(name))


def test_values_pass_while_the_reader_of_marks_is_being_imported(being_imported):
    being_imported("clusterd.legacy.marks")
    assert json_text.encode_value({"caused_by": [1]}) == b'{"caused_by":[1]}'
    assert sending.unpack({"a": 1}, None, dict, "the value") == {"a": 1}


def test_a_transaction_passes_while_django_is_being_imported(being_imported):
    being_imported("django.db")
    being_imported("django.conf")
    with django_connections.obeying_rollback(object()):
        has_run = True
    assert has_run
