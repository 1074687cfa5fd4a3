# Build from the repository root:  docker build -f examples/kv/deploy/Dockerfile -t kv .
ARG BASE=debian:bookworm-slim

FROM $BASE AS build
WORKDIR /src
COPY tools/setup tools/
RUN tools/setup
COPY . .
RUN cmake --preset release -DHENGE_TESTS=OFF && \
    cmake --build build/release --target example_kv henge henge_http && \
    install -s -D -t /out/bin build/release/tools/henge build/release/tools/henge-http && \
    install -s build/release/examples/example_kv /out/bin/henge-kv && ln -s henge-kv /out/bin/kv && \
    install -s -D -t /out/lib build/release/libhenge*.so.0 build/release/tools/libhenge-admin.so.0

FROM $BASE
COPY --from=build /out/ /usr/local/
RUN apt-get update && \
    apt-get install -y --no-install-recommends liburing2 libsodium23 libjansson4 libmicrohttpd12 \
        libcurl4 libgcrypt20 liblmdb0 liblua5.1-0 libjemalloc2 libssl3 ca-certificates && \
    apt-get clean && rm -rf /var/lib/apt/lists && ldconfig && \
    useradd --uid 7946 --user-group --home-dir /var/lib/kv kv && \
    install -d -o kv -g kv /var/lib/kv /etc/kv
USER 7946:7946
CMD ["kv", "6379"]
