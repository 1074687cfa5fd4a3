"""Headless Chromium, driven through chromedriver as the WebDriver standard describes."""
import base64
import contextlib
import json
import os
import re
import signal
import subprocess
import urllib.error
import urllib.request
from typing import Any

DEADLINE_S = 60


def start_driver() -> "subprocess.Popen[str]":
    # A separate process group, so that Chromium is ended with it whatever happens.
    return subprocess.Popen(["chromedriver", "--port=0"], stdout=subprocess.PIPE, text=True,
                            start_new_session=True)


class Browser:
    def __init__(self) -> None:
        self.driver = start_driver()
        self.base = ""

    def await_port(self) -> str:
        # chromedriver exits if the port that it got for one address family is taken in the other.
        for _ in range(10):
            for line in self.driver.stdout or ():
                if found := re.search(r"started successfully on port (\d+)", line):
                    return found[1]
            self.driver.wait()
            self.driver = start_driver()
        raise AssertionError("chromedriver does not start")

    def open(self, url: str) -> None:
        if not self.base:
            self.base = f"http://127.0.0.1:{self.await_port()}/session"
            flags = ["--headless=new", "--disable-gpu", "--hide-scrollbars",
                     "--disable-dev-shm-usage", "--disable-background-networking",
                     "--disable-component-update"] + (["--no-sandbox"] if os.geteuid() == 0 else [])
            wanted = {"capabilities": {"alwaysMatch": {"goog:chromeOptions": {"args": flags}}}}
            self.base += "/" + self.ask("", wanted)["sessionId"]
        self.ask("/url", {"url": url})

    def ask(self, path: str, body: object) -> Any:
        request = urllib.request.Request(self.base + path, json.dumps(body).encode(),
                                         {"Content-Type": "application/json"})
        try:
            return json.load(urllib.request.urlopen(request, timeout=DEADLINE_S))["value"]
        except urllib.error.HTTPError as error:
            raise AssertionError(f"{path}: {error.read().decode()}") from error

    def run(self, script: str, *arguments: object) -> Any:
        return self.ask("/execute/sync", {"script": script, "args": arguments})

    def run_on_every_page(self, script: str) -> None:
        self.ask("/goog/cdp/execute", {"cmd": "Page.addScriptToEvaluateOnNewDocument",
                                       "params": {"source": script}})

    def set(self, command: str, **parameters: object) -> None:
        self.ask("/goog/cdp/execute", {"cmd": "Emulation." + command, "params": parameters})

    def resize(self, width: int, height: int, is_phone: bool = False) -> None:
        self.set("setDeviceMetricsOverride", width=width, height=height,
                 deviceScaleFactor=2 if is_phone else 1, mobile=is_phone)

    def type(self, element: str, text: str) -> None:
        self.run("const at = document.getElementById(arguments[0]); at.value = arguments[1];"
                 "at.dispatchEvent(new Event('input'))", element, text)

    def text(self, element: str) -> str:
        return str(self.run("return document.getElementById(arguments[0]).innerText", element))

    def members(self) -> list[dict[str, str]]:
        """The rows of the status page's member table. A cell's key is its column's name, and the
        status cell also has "status", "color", "flags" and "note"."""
        return list(self.run("""return [...document.querySelectorAll('#members tr')].map(row => ({
            ...Object.fromEntries(
                [...row.cells].map(cell => [cell.classList[0], cell.textContent])),
            status: row.querySelector('.status').textContent,
            color: row.querySelector('.status').classList[1] ?? '',
            note: row.querySelector('.note').textContent,
            flags: [...row.querySelectorAll('.flag')].map(flag => flag.textContent).join()}))"""))

    def save(self, path: str, is_whole: bool = True) -> None:
        """Saves a PNG picture of the whole page, or of what is visible."""
        result = self.ask("/goog/cdp/execute", {"cmd": "Page.captureScreenshot",
                                                "params": {"captureBeyondViewport": is_whole}})
        with open(path, "wb") as out:
            out.write(base64.b64decode(result["data"]))

    def close(self) -> None:
        with contextlib.suppress(OSError, ValueError):  # the session is gone, or has never begun
            urllib.request.urlopen(urllib.request.Request(self.base, method="DELETE"),
                                   timeout=DEADLINE_S)
        os.killpg(self.driver.pid, signal.SIGKILL)
        self.driver.wait(DEADLINE_S)
