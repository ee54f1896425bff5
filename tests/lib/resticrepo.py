"""Writes files of a restic repository, as restic's design document describes them."""

import base64
import hashlib
import json
import os
import subprocess

from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.poly1305 import Poly1305


def seal(key, mac_k, mac_r, plain):
    nonce = os.urandom(16)
    secret = Cipher(algorithms.AES(key), modes.CTR(nonce)).encryptor().update(plain)
    pad = Cipher(algorithms.AES(mac_k), modes.ECB()).encryptor().update(nonce)
    return nonce + secret + Poly1305.generate_tag(mac_r + pad, secret)


def init_with_cheap_key(directory, password):
    """With restic's own key, every command spends half a second in scrypt."""
    restic, env = ["restic", "-q", "--no-cache", "-r", directory], {**os.environ, "RESTIC_PASSWORD": password}
    subprocess.run([*restic, "init"], env=env, check=True, stdout=subprocess.DEVNULL)
    master = subprocess.check_output([*restic, "cat", "masterkey"], env=env)
    path, = (directory / "keys").iterdir()
    key = {**json.loads(path.read_bytes()), "N": 2, "r": 1, "p": 1}
    derived = hashlib.scrypt(password.encode(), salt=base64.b64decode(key["salt"]), n=2, r=1, p=1)
    key["data"] = base64.b64encode(seal(derived[:32], derived[32:48], derived[48:], master)).decode()
    path.write_text(json.dumps(key))
    path.rename(path.with_name(hashlib.sha256(path.read_bytes()).hexdigest()))
