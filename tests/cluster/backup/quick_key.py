"""Usage: quick_key.py RESTIC

Gives the repository in RESTIC_REPOSITORY a key with the same password and the least cost of scrypt. restic
otherwise spends most of each run on deriving the key, and has no option for that. The format is in its design.rst.
"""
import base64
import hashlib
import json
import os
import pathlib
import subprocess
import sys

from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.poly1305 import Poly1305


def encrypt(key, mode, data):
    return Cipher(algorithms.AES(key), mode).encryptor().update(data)


master = subprocess.check_output([sys.argv[1], "cat", "masterkey", "--quiet", "--no-lock", "--no-cache"])
[path] = pathlib.Path(os.environ["RESTIC_REPOSITORY"], "keys").iterdir()
fields = json.loads(path.read_text())
key = hashlib.scrypt(os.environb[b"RESTIC_PASSWORD"], salt=base64.b64decode(fields["salt"]), n=2, r=1, p=1, dklen=64)
nonce = os.urandom(16)
sealed = encrypt(key[:32], modes.CTR(nonce), master)
tag = Poly1305.generate_tag(key[48:] + encrypt(key[32:48], modes.ECB(), nonce), sealed)
content = json.dumps({**fields, "N": 2, "r": 1, "p": 1, "data": base64.b64encode(nonce + sealed + tag).decode()})
path.with_name(hashlib.sha256(content.encode()).hexdigest()).write_text(content)
path.unlink()
