# Tier: long.
"""Clients that use redis-py's Lock and the rate limiter of `limits`, over TLS.

The lock is checked as in locks.py. Each of the limiter's keys may admit LIMIT requests in a window
longer than the test. A new key is begun whenever the latest has refused a request, so that there
is always one near its limit, where a lost write would show."""
import collections
import contextlib
import random
import ssl
import time
from typing import Any

import limits
import redis

from replication.tests.harness.etcd import Certificates
from locks import LIFETIMES_MS, Hold, Locks

LIMIT = 20


def require_tls(cluster: Any) -> None:
    certificates = Certificates(".", "clients")
    certificates.issue(certificates.cert, "extendedKeyUsage=serverAuth",
                       ",".join(f"IP:10.0.0.{number}" for number in range(1, 200)))
    cluster.variables |= {"KV_TLS_CERT_FILE": certificates.cert,
                          "KV_TLS_KEY_FILE": certificates.key}
    cluster.kind.tls = ssl.create_default_context(cafile=certificates.ca)


class StockClients(Locks):
    def __init__(self, cluster: Any, seed: int) -> None:
        super().__init__(cluster, seed)
        self.limit = limits.RateLimitItemPerDay(LIMIT)
        self.admitted: list[int] = []
        self.latest_key = 0

    def use_lock(self, client: Any, dice: random.Random) -> str:
        lifetime_s = dice.choice(LIFETIMES_MS) / 1000
        lock = client.lock("lock", timeout=lifetime_s)
        expiry = time.monotonic() + lifetime_s
        if not lock.acquire(blocking=False):
            return "busy"
        start, token = time.monotonic(), lock.local.token.decode()
        try:
            try:
                if dice.random() < 0.3:
                    renewed = time.monotonic()
                    lock.reacquire()
                    expiry = renewed + lifetime_s
                time.sleep(dice.uniform(0, lifetime_s * dice.choice([0.05, 0.05, 1.2])))
            finally:
                self.holds.append(Hold(start, min(time.monotonic(), expiry), token))
            lock.release()
        except redis.exceptions.LockNotOwnedError:
            if time.monotonic() < expiry:
                self.lost.append(f"{token} lost the lock before its expiry time")
            return "expired"
        return "released"

    def use_limiter(self, limiter: Any, dice: random.Random) -> str:
        key = self.latest_key if dice.random() < 0.8 else dice.randint(0, self.latest_key)
        if limiter.hit(self.limit, str(key)):
            self.admitted.append(key)
            return "admitted"
        self.latest_key = max(self.latest_key, key + 1)
        return "refused"

    def contend(self, number: int) -> None:
        dice = random.Random(f"{self.seed}/{number}")
        member = self.cluster.members[number % len(self.cluster.members)]
        url = (f"rediss://{member.host}:{member.port}"
               "?ssl_ca_certs=clients-ca.pem&socket_timeout=10&socket_connect_timeout=10")
        client, storage = redis.from_url(url), limits.storage.storage_from_string(url)
        limiter = limits.strategies.FixedWindowRateLimiter(storage)
        while not self.stopping.wait(dice.uniform(0, 0.1)):
            outcome = "error"
            with contextlib.suppress(redis.RedisError, OSError):
                outcome = (self.use_lock(client, dice) if dice.random() < 0.5
                           else self.use_limiter(limiter, dice))
            self.outcomes.append(outcome)

    def violations(self) -> list[str]:
        counts = collections.Counter(self.admitted)
        assert LIMIT in counts.values(), "no key has reached its limit, which shows nothing"
        return super().violations() + [f"the limiter admitted {count} requests for key {key}"
                                       for key, count in counts.items() if count > LIMIT]

    def summary(self) -> dict[str, object]:
        return super().summary() | {"limiter_keys": self.latest_key + 1}
