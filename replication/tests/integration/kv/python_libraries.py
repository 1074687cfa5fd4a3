"""python_libraries.py NAME URL: the ordinary calls of one library, with its default options.

Like the other clients of libraries.py, it makes them once for each line of input."""
import sys
from concurrent.futures import ThreadPoolExecutor

NAME, URL = sys.argv[1:]
KEYS = [f"{NAME}-{number}" for number in range(12)]  # each member is the primary of some


def redis_py_lock():
    import redis
    client = redis.from_url(URL)
    while True:
        for key in KEYS:
            with client.lock(key, timeout=1000) as lock:
                assert not client.lock(key).acquire(blocking=False) and lock.owned()
                assert lock.extend(1000) and client.ttl(key) > 1000 and lock.reacquire()
            assert not lock.locked()
            assert client.pipeline().incr(key).expire(key, 1000).delete(key).execute() == [1, 1, 1]
        yield


def redis_py_pipeline():
    import redis
    client = redis.from_url(URL)
    script = client.register_script("return redis.call('incr', KEYS[1])")
    while True:
        pipeline = client.pipeline()
        for key in KEYS:
            script([key], client=pipeline.set(key, 1))
        assert pipeline.execute() == [True, 2] * len(KEYS)
        yield


def limits():
    from limits import parse, storage, strategies
    store, limit = storage.storage_from_string(URL), parse("3/day")
    limiter = strategies.FixedWindowRateLimiter(store)
    while True:
        for key in KEYS:
            assert [limiter.hit(limit, key) for _ in range(5)] == [True] * 3 + [False] * 2
            assert not limiter.test(limit, key) and limiter.get_window_stats(limit, key)[1] == 0
            store.clear(limit.key_for(key))
        yield


def django_cache(backend):
    from django.conf import settings
    settings.configure(CACHES={"default": {"BACKEND": backend, "LOCATION": URL}})
    from django.core.cache import cache
    return cache


def use_django_cache(cache):
    for key in KEYS:
        assert cache.add(key, 0) and not cache.add(key, 1) and cache.touch(key, 1000)
    with ThreadPoolExecutor(4) as threads:
        list(threads.map(cache.incr, KEYS * 20))
    assert cache.get_many(KEYS) == dict.fromkeys(KEYS, 20) and cache.delete(KEYS[0])
    cache.clear()
    assert cache.get_many(KEYS) == {}


def django_redis():
    cache = django_cache("django_redis.cache.RedisCache")
    while True:
        use_django_cache(cache)
        with cache.lock("lock"):
            cache.set("a", "value")
        assert cache.keys("*") == ["a"] and cache.ttl("a") > 0
        yield


def django():
    cache = django_cache("django.core.cache.backends.redis.RedisCache")
    while True:
        use_django_cache(cache)
        yield


def django_batches():
    cache = django_cache("django.core.cache.backends.redis.RedisCache")
    while True:
        cache.set_many(dict.fromkeys(KEYS, "value"))
        assert cache.get_many(KEYS) == dict.fromkeys(KEYS, "value")
        cache.delete_many(KEYS)
        assert cache.get_many(KEYS) == {}
        yield


def flask_caching():
    from flask import Flask
    from flask_caching import Cache
    cache = Cache(Flask(NAME), config={"CACHE_TYPE": "RedisCache", "CACHE_REDIS_URL": URL})
    while True:
        cache.set_many(dict.fromkeys(KEYS, "value"))
        assert cache.get_many(*KEYS) == ["value"] * len(KEYS) and cache.add("new", 1)
        assert cache.clear() and cache.get_many(*KEYS) == [None] * len(KEYS)
        yield


for _ in zip(sys.stdin, globals()[NAME]()):
    print("ok", flush=True)
