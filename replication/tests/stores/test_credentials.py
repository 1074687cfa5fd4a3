#!/usr/bin/env python3
"""test_credentials.py DRIVER SLOW_CLIENT: credential files as people save, rotate and mix them."""
import base64
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import textwrap
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3]))
from replication.tests.harness.etcd import Certificates  # noqa: E402
from tests.harness.skipping import require_programs  # noqa: E402
from conformance import SECRET, Driver, expect, write_file  # noqa: E402
from stub_server import StubServer  # noqa: E402

ENCODINGS = (lambda text: text.strip().encode(), lambda text: text.encode("utf-8-sig"),
             lambda text: text.replace("\n", "\r\n").encode("utf-16"),
             lambda text: f"\n \n{text}\n\t\n".encode(),
             lambda text: textwrap.indent(text, "    ").replace("\n", " \n").encode())
MISLAID_PEM = (lambda text: text.replace("\n", "\\n"), lambda text: text.replace("\n", " "),
               lambda text: f'"{text.strip()}"\n', lambda text: text.strip() + text)
GARBLED_PEM = (lambda text: "-" + text, lambda text: text.replace("-----END", "------END"),
               lambda text: text.replace("-----", "\u2014\u2013"))


def text_of(path):
    return pathlib.Path(path).read_text()


def openssl(*arguments):
    return subprocess.run(["openssl", *arguments], check=True, capture_output=True).stdout


def save(name, content):
    pathlib.Path(name).write_bytes(content if isinstance(content, bytes) else content.encode())
    return os.path.abspath(name)


def read_once(driver, server, **files):
    store = driver.open(server.url, **files)
    result = store.read()
    store.close()
    return result


def saved_forms(driver, server, tls, other):
    good = {"ca": tls.ca, "cert": tls.cert, "key": tls.key}
    for form in (*ENCODINGS, lambda text: f"Bag Attributes\n{text}"):
        files = {name: save(name, form(text_of(path))) for name, path in good.items()}
        expect(read_once(driver, server, **files), "NOT_FOUND")
    for form in (*ENCODINGS, lambda text: f"Bearer {text}", lambda text: f'"{text.strip()}"'):
        expect(read_once(driver, server, **good, password=save("token", form(f"{SECRET}\n"))),
               "NOT_FOUND")
        assert server.requests[-1].authorization == f"Bearer {SECRET}"

    joined = save("joined", text_of(tls.cert) + "\ufeff" + text_of(tls.key))
    bundle = save("bundle", text_of(other.ca) + textwrap.indent(text_of(tls.ca), "  "))
    expect(read_once(driver, server, ca=bundle, cert=joined), "NOT_FOUND")
    retired = save("retired", text_of(other.ca) + textwrap.indent(text_of(tls.ca), "# "))
    expect(read_once(driver, server, **{**good, "ca": retired}), "REFUSED", "ca_file")


def conversions(driver, server, tls, other):
    """A block that OpenSSL would skip is an error, and the command in it makes the file usable."""
    for form in MISLAID_PEM:
        retired = "# " + text_of(other.ca).replace("\n", " ") + "\n"
        save("FILE", retired + form(text_of(tls.ca)))
        done = validate(server, {"ca": "FILE"})
        assert done.returncode == 2 and "other text on a BEGIN or END line" in done.stderr, done
        command = done.stderr.split("convert it with: ")[1].splitlines()[0]
        ca = save("ca", subprocess.check_output(command, shell=True))
        assert text_of(ca).count("BEGIN") == form(text_of(tls.ca)).count("BEGIN")
        expect(read_once(driver, server, ca=ca, cert=tls.cert, key=tls.key), "NOT_FOUND")

    for form in GARBLED_PEM:
        done = validate(server, {"ca": save("ca", text_of(other.ca) + form(text_of(tls.ca)))})
        assert done.returncode == 2 and "damaged or truncated block" in done.stderr, done

    der = save("cert.der", openssl("x509", "-in", tls.cert, "-outform", "DER"))
    key = save("key.der", openssl("pkey", "-in", tls.key, "-outform", "DER"))
    both = save("both.p12", openssl("pkcs12", "-export", "-in", tls.cert, "-inkey", tls.key,
                                    "-passout", "pass:"))
    encoded = save("encoded", base64.b64encode((text_of(tls.cert) + text_of(tls.key)).encode()))
    for pem in (openssl("x509", "-inform", "DER", "-in", der)
                + openssl("pkey", "-inform", "DER", "-in", key),
                openssl("pkcs12", "-in", both, "-nodes", "-passin", "pass:"),
                subprocess.check_output(["base64", "-d", encoded])):
        expect(read_once(driver, server, ca=tls.ca, cert=save("cert", pem)), "NOT_FOUND")


def rotation(driver, server, tls, other):
    files = {"cert": shutil.copy(tls.cert, "cert"), "key": shutil.copy(tls.key, "key")}
    store = driver.open(server.url, ca=tls.ca, **files)

    def serial():
        expect(store.read(), "NOT_FOUND")
        return server.requests[-1].serial

    old = serial()
    shutil.copy(other.cert, "cert")
    assert serial() == old, "half of a rotation replaced the working pair"
    server.errors.append((401, {}))
    expect(store.read(), "INVALID", "key_file does not match")
    shutil.copy(other.key, "key")
    assert serial() != old
    shutil.copy(tls.cert, "cert")
    shutil.copy(tls.key, "key")
    assert serial() == old, "the connection outlived its certificate"


def validate(server, files):
    flags = [f"--topology-{name}-file={path}" for name, path in files.items()]
    return subprocess.run(
        [f"{os.environ['HENGE_BIN']}/henged", "--validate", "--name=n", "--bind=127.0.0.1:0",
         "--insecure", "--control=n.sock", f"--topology-store={server.url}", *flags],
        capture_output=True, text=True)


def expired(tls):
    write_file("ca.cnf", "[ca]\ndefault_ca=d\n[d]\ndatabase=index\nnew_certs_dir=.\n"
               "rand_serial=yes\ndefault_md=sha256\npolicy=p\n[p]\nO=supplied\n")
    write_file("index", "")
    openssl("req", "-new", "-key", tls.key, "-subj", "/O=henge", "-out", "request")
    return openssl("ca", "-batch", "-config", "ca.cnf", "-cert", tls.ca, "-keyfile", tls.ca_key,
                   "-in", "request", "-startdate", "200101000000Z", "-enddate", "200102000000Z")


def unusable_files(driver, server, tls, other):
    good = {"ca": tls.ca, "cert": tls.cert, "key": tls.key}
    assert validate(server, good).returncode == 0
    for name, content, words in (
            ("ca", "text\n", "ca_file contains no PEM block"),
            ("ca", "", "ca_file contains no PEM block"),
            ("ca", text_of(tls.ca) + text_of(other.ca)[20:], "ca_file contains a damaged"),
            ("ca", text_of(tls.ca)[:300], "ca_file contains a damaged or truncated"),
            ("ca", base64.b64encode(text_of(tls.ca).encode()), "base64 -d"),
            ("cert", text_of(tls.cert).replace("MII", "AAA", 1), "cert_file contains a damaged"),
            ("cert", openssl("x509", "-in", tls.cert, "-outform", "DER"), "convert it to PEM"),
            ("cert", text_of(tls.key), "cert_file contains no PEM certificate"),
            ("cert", expired(tls), "cert_file has expired"),
            ("cert", text_of(tls.issue("server", "extendedKeyUsage=serverAuth")), "clientAuth"),
            ("key", text_of(other.key), "key_file does not match"),
            ("key", text_of(tls.cert), "key_file contains no PEM private key"),
            ("key", openssl("pkey", "-in", tls.key, "-aes128", "-passout", f"pass:{SECRET}"),
             "passphrase")):
        files = {**good, name: save("unusable", content)}
        done = validate(server, files)
        assert done.returncode == 2 and words in done.stderr, (words, done.stderr)
        expect(read_once(driver, server, **files), "INVALID", words)


def reset_before_the_request(tls, other):
    """The client fails to write, so it never reads the alert that rejects its certificate."""
    environment = {"LD_PRELOAD": sys.argv[2],
                   "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}
    with Driver(environment=environment) as driver:
        result = read_once(driver, StubServer(tls), ca=tls.ca, cert=other.cert, key=other.key)
        expect(result, "REFUSED", "cert_file")


require_programs("openssl")
sys.argv[1:] = map(os.path.abspath, sys.argv[1:])
with tempfile.TemporaryDirectory() as scratch:
    os.chdir(scratch)
    pair = Certificates(scratch), Certificates(scratch, "other")
    stub = StubServer(*pair)
    for scenario in (saved_forms, conversions, rotation, unusable_files):
        with Driver() as store_driver:
            print(scenario.__name__, flush=True)
            scenario(store_driver, stub, *pair)
    reset_before_the_request(*pair)
