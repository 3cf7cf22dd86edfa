"""Makes the certificates of HTTPS ports with OpenSSL. certificates.py makes those of a cluster's nodes."""

from pathlib import Path

from .processes import run

ELLIPTIC = ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"]


def new_certificate(folder: Path, name: str, algorithm: list[str], *more: str) -> None:
    files = ["-keyout", f"{name}.key", "-out", f"{name}.crt"]
    run(["openssl", "req", "-x509", "-nodes", "-subj", f"/CN={name}", "-newkey", *algorithm, *files, *more], cwd=folder)


def issue(folder: Path, name: str, hosts: str, algorithm: list[str] = ELLIPTIC) -> None:
    extensions = ["-addext", f"subjectAltName={hosts}", "-addext", "basicConstraints=CA:FALSE"]
    new_certificate(folder, name, algorithm, "-CA", "ca.crt", "-CAkey", "ca.key", *extensions)
