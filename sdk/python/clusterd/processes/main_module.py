"""Gives a child process the main module of its parent.

multiprocessing imports a file or a module again, as `__mp_main__`. It skips the `__main__.py` of a package, a directory
or a zip file, because those often do their work without testing `__name__`.
"""

import ast
import contextlib
import gc
import importlib.machinery
import importlib.util
import os
import sys
import types
from typing import Any, NamedTuple, TypeVar
lazy import multiprocessing

ALIAS = "__mp_main__"
GUARDS = "__name__ == '__main__'", "'__main__' == __name__"


class PackageMain(NamedTuple):
    name: str
    directory: str
    is_guarded: bool  # It has `if __name__ == "__main__"`, so it expects to be imported.

    def run(self) -> None:
        if package := self.name.rpartition(".")[0]:
            importlib.import_module(package)
        spec: Any = importlib.machinery.PathFinder.find_spec(self.name, [self.directory])
        if spec is None:
            raise ImportError(f"there is no __main__.py in {self.directory}")
        module = sys.modules["__main__"] = sys.modules[ALIAS] = importlib.util.module_from_spec(spec)
        module.__name__ = ALIAS
        process: Any = multiprocessing.current_process()
        process._inheriting = True  # As multiprocessing does, so that `Worker.run` returns at once.
        try:
            exec(spec.loader.get_code(self.name), vars(module))
        finally:
            del process._inheriting


def package_main() -> PackageMain | None:
    """Returns the parent's main module if multiprocessing skips it."""
    spec = getattr(sys.modules["__main__"], "__spec__", None)
    if spec is None or spec.name.rpartition(".")[2] != "__main__" or not spec.has_location:
        return None
    statements = ast.parse(spec.loader.get_source(spec.name) or "").body
    is_guarded = any(isinstance(each, ast.If) and ast.unparse(each.test) in GUARDS for each in statements)
    return PackageMain(spec.name, os.path.dirname(spec.origin), is_guarded)


def restore_name() -> None:
    """Moves what the main module has defined to `__main__`, where it is in the parent.

    cloudpickle, which joblib uses, sends the code of a function only under that name. Otherwise it sends a reference,
    which the receiving process cannot import.
    """
    main = sys.modules["__main__"]
    main.__name__ = "__main__"
    for each in [*vars(main).values(), *gc.get_objects()]:  # The collector omits what the program has frozen.
        kind = type(each)  # `isinstance` would evaluate a lazy proxy.
        if issubclass(kind, types.FunctionType) and each.__globals__.get("__name__") == ALIAS:
            each.__globals__["__name__"] = "__main__"  # The module has only a copy of these globals.
        if issubclass(kind, (types.FunctionType, type, TypeVar)):
            with contextlib.suppress(Exception):  # A metaclass may refuse.
                if each.__module__ == ALIAS:
                    each.__module__ = "__main__"
