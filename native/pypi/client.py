"""The Python client of this installation, for trainers of an environment that has none.

`rankzero run` adds this folder to their PYTHONPATH. The folder that the client is in would bring them all
else that is installed here.
"""
import os

_here = os.path.dirname(os.path.abspath(__file__))
__path__ = [os.path.normpath(os.path.join(_here, "../../../../rankzero"))]
__file__ = os.path.join(__path__[0], "__init__.py")
with open(__file__, encoding="utf-8") as _source:
    exec(compile(_source.read(), __file__, "exec"))
