"""Certificates for the process tests: good ones from kvctl, and bad ones from openssl."""
import os
import ssl
import subprocess
import tempfile

from cluster import BIN

FOLDER = tempfile.TemporaryDirectory()


def path(name):
    return os.path.join(FOLDER.name, name)


def run(program, *words):
    return subprocess.run([os.path.join(BIN, program), *words], capture_output=True, text=True,
                          timeout=120, check=False)


def make(folder, *words):
    made = run("kvctl", "cert", "--dir", path(folder), "--replace", *words)
    assert made.returncode == 0, made.stderr


def make_good_ones():
    for folder in ("ours", "foreign"):
        make(folder, "ca")
        make(folder, "node", "1=127.0.0.1:9001,2=127.0.0.1:9002", "3=localhost",
             "4=localhost", "5=localhost", "6=localhost")
        make(folder, "user", "ada")


def openssl(words):
    made = subprocess.run(["openssl", *words.split()], cwd=path("ours"), capture_output=True,
                          text=True, check=False)
    assert made.returncode == 0, made.stderr


def make_bad_ones():
    """Each has one flaw. The revocation list is appended to ours/ca.pem."""
    signed = "-CA ca.pem -CAkey ca.key"
    for stem, host, more in (("expired", "IP:127.0.0.1", f"{signed} -days -1"),
                             ("revoked", "IP:127.0.0.1", signed),
                             ("wrong-host", "DNS:db.example", signed),
                             ("self-signed", "IP:127.0.0.1", "-key self-signed.key")):
        openssl(f"req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -keyout {stem}.key "
                f"-subj /CN={stem} -addext subjectAltName={host} -out {stem}.csr")
        openssl(f"x509 -req -in {stem}.csr -copy_extensions copy {more} -out {stem}.pem")
    with open(path("ours/ca.cnf"), "w") as settings, open(path("ours/revoked.txt"), "w"):
        settings.write("[ca]\ndefault_ca=ca\ndatabase=revoked.txt\ndefault_md=sha256\n")
    authority = "ca -config ca.cnf -cert ca.pem -keyfile ca.key"
    openssl(f"{authority} -revoke revoked.pem")
    openssl(f"{authority} -gencrl -crldays 1 -out crl.pem")
    with open(path("ours/ca.pem"), "a") as trusted, open(path("ours/crl.pem")) as revocations:
        trusted.write(revocations.read())


def trusting(user=None, version=None):
    context = ssl.create_default_context(cafile=path("ours/ca.pem"))
    if user:
        context.load_cert_chain(path(f"{user}.pem"), path(f"{user}.key"))
    if version:
        context.minimum_version = context.maximum_version = version
    return context
