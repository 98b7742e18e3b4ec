"""Builds one wheel for all versions of CPython from 3.10 on. Debian 12's setuptools cannot read this from TOML."""

from setuptools import Extension, setup

setup(
    ext_modules=[Extension("clusterd_speedups", ["clusterd_speedups.c"], py_limited_api=True)],
    options={"bdist_wheel": {"py_limited_api": "cp310"}},
)
