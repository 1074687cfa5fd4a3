# Build from the repository root:  docker build -f packaging/container/Dockerfile -t henge .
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
# replication/examples/kv/deploy/Dockerfile is the same up to here, so that the images share these layers.
RUN install -s -D -t /programs build/release/tools/henged build/release/tools/henge \
        build/release/tools/henge-http

FROM $BASE
RUN apt-get update && \
    apt-get install -y --no-install-recommends liburing2 libsodium23 libjansson4 libmicrohttpd12 \
        libcurl4 libgcrypt20 ca-certificates && \
    apt-get clean && rm -rf /var/lib/apt/lists && \
    useradd --uid 7946 --user-group --home-dir /var/lib/henge henge && \
    install -d -o henge -g henge /etc/henge /var/lib/henge
COPY --from=build /programs/ /usr/bin/
COPY packaging/container/entrypoint /
USER 7946:7946
ENV HENGE_BIND=0.0.0.0:7946 HENGE_KEY_FILE=/etc/henge/cluster.key HENGE_DATA_DIR=/var/lib/henge \
    HENGE_CONTROL=/var/lib/henge/henged.sock
VOLUME /var/lib/henge
EXPOSE 7946/udp 7946/tcp
HEALTHCHECK --interval=10s CMD ["henge", "info"]
ENTRYPOINT ["/entrypoint"]
