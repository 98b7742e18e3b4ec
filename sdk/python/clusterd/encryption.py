"""A codec that encrypts values. It needs the package `cryptography`, and the TypeScript SDK reads what it writes."""

import base64
import hmac

from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes

__all__ = ["Encryption"]

KEY_BYTES = 32
ID_BYTES = 4
DIGEST_BYTES = 16


def _derive(key: bytes, purpose: bytes) -> bytes:
    return hmac.digest(key, purpose, "sha256")


def _digest(key: bytes, data: bytes) -> bytes:
    return hmac.digest(_derive(key, b"clusterd digest"), data, "sha256")[:DIGEST_BYTES]


def _crypt(key: bytes, digest: bytes, data: bytes) -> bytes:
    cipher = Cipher(algorithms.AES(_derive(key, b"clusterd cipher")), modes.CTR(digest))
    return bytes(cipher.encryptor().update(data))


class Encryption:
    """AES-256-CTR, whose initial counter is a keyed digest of the value. Equal values give equal bytes.

    Args:
        key: 32 random bytes, or their base64, as from `openssl rand -base64 32`.
        old_keys: Keys that only decrypt.
    """

    def __init__(self, key: bytes | str, *old_keys: bytes | str) -> None:
        keys = [base64.b64decode(each) if isinstance(each, str) else each for each in (key, *old_keys)]
        if any(len(each) != KEY_BYTES for each in keys):
            raise ValueError(f"a key must have {KEY_BYTES} bytes; create one with `openssl rand -base64 {KEY_BYTES}`")
        self._keys = {_derive(each, b"clusterd id")[:ID_BYTES]: each for each in keys}

    def encode(self, data: bytes) -> bytes:
        """Returns the id of the key, the digest, and the encrypted data."""
        identity, key = next(iter(self._keys.items()))
        digest = _digest(key, data)
        return identity + digest + _crypt(key, digest, data)

    def decode(self, data: bytes) -> bytes:
        """Raises ValueError if the key is unknown, or the data has been changed."""
        key, digest = self._keys.get(data[:ID_BYTES]), data[ID_BYTES:ID_BYTES + DIGEST_BYTES]
        if key is None:
            raise ValueError(f"this program lacks the key with the id {data[:ID_BYTES].hex()}")
        plain = _crypt(key, digest, data[ID_BYTES + DIGEST_BYTES:])
        if not hmac.compare_digest(digest, _digest(key, plain)):
            raise ValueError("it has been changed since it was encrypted")
        return plain
