# Build from the repository root:  docker build -f examples/quorum/Dockerfile -t quorum-store .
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
RUN cmake --build build/release --target example_quorum && \
    install -s -D -t /out/bin build/release/tools/henge build/release/tools/henge-http && \
    install -s build/release/examples/example_quorum /out/bin/quorum-store && \
    install -m 644 -D -t /out/share/doc/henge packaging/copyright && \
    install -s -D -t /out/lib build/release/libhenge*.so.0 build/release/tools/libhenge-admin.so.0

FROM $BASE
RUN apt-get update && \
    apt-get install -y --no-install-recommends liburing2 libsodium23 libjansson4 libmicrohttpd12 \
        libgcrypt20 liblmdb0 && \
    apt-get clean && rm -rf /var/lib/apt/lists && \
    useradd --uid 7946 --user-group --home-dir /var/lib/henge henge && \
    install -d -o henge -g henge /etc/henge /var/lib/henge
COPY --from=build /out/ /usr/local/
RUN ldconfig
USER 7946:7946
# The store listens on all addresses, and refuses an empty token, so it does not start until one is set.
ENV STORE_TOKEN=
CMD ["quorum-store", "0.0.0.0:8000"]
