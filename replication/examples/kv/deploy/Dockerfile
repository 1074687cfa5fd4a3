# Build from the repository root:  docker build -f replication/examples/kv/deploy/Dockerfile -t kv .
# For rocks, add --build-arg ENGINE=rocks. In either image, the command `kv` runs the server.
ARG BASE=debian:bookworm-slim

# Debian's stable releases lack GCC 16 and CMake 4.4, so the build uses their Clang and conda-forge's CMake.
FROM mambaorg/micromamba:2 AS cmake
RUN micromamba create -y -p /opt/conda/envs/cmake -c conda-forge cmake=4.4

FROM $BASE AS build
COPY --from=cmake /opt/conda/envs/cmake/ /opt/conda/envs/cmake/
ENV CC=clang-22 PATH=$PATH:/opt/conda/envs/cmake/bin
WORKDIR /src
COPY tools/setup tools/common.sh tools/
RUN tools/setup
COPY . .
RUN cmake --preset release -DHENGE_TESTS=OFF -DHENGE_LTO=OFF "-DCMAKE_C_FLAGS_RELWITHDEBINFO=-O2 -DNDEBUG" && \
    cmake --build build/release --target henged henge henge_http
# packaging/container/Dockerfile is the same up to here, so that the images share these layers.
ARG ENGINE=kv
RUN case $ENGINE in \
        kv) ;; \
        rocks) apt-get update && apt-get install -y --no-install-recommends librocksdb-dev && \
            cmake build/release ;; \
        *) echo "ENGINE must be kv or rocks" >&2; exit 2 ;; \
    esac && \
    cmake --build build/release --target example_$ENGINE && \
    install -s -D -t /out/bin build/release/tools/henge build/release/tools/henge-http && \
    install -s build/release/examples/example_$ENGINE /out/bin/henge-$ENGINE && \
    ln -s henge-$ENGINE /out/bin/kv && \
    install -m 644 -D -t /out/share/doc/henge packaging/copyright && \
    install -s -D -t /out/lib build/release/libhenge*.so.0 build/release/tools/libhenge-admin.so.0

FROM $BASE
ARG ENGINE=kv
# The name of RocksDB's package contains its version, which depends on the base image.
RUN if [ $ENGINE = rocks ]; then storage='^librocksdb[0-9.]+$'; else storage=liblmdb0; fi && \
    apt-get update && \
    apt-get install -y --no-install-recommends liburing2 libsodium23 libjansson4 libmicrohttpd12 \
        libcurl4 libgcrypt20 "$storage" liblua5.1-0 libjemalloc2 libssl3 ca-certificates && \
    apt-get clean && rm -rf /var/lib/apt/lists && \
    useradd --uid 7946 --user-group --home-dir /var/lib/kv kv && \
    install -d -o kv -g kv /var/lib/kv /etc/kv
COPY --from=build /out/ /usr/local/
COPY replication/examples/kv/deploy/start-kv /usr/local/bin/
RUN ldconfig
USER 7946:7946
CMD ["start-kv"]
