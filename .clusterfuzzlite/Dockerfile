# ClusterFuzzLite builds the targets in its Rust image, with this repository in $SRC.
FROM gcr.io/oss-fuzz-base/base-builder-rust
# The image's own compiler may be older than rust-version in Cargo.toml.
RUN rustup toolchain install 1.100.1 --profile minimal
ENV RUSTUP_TOOLCHAIN=1.100.1
COPY . $SRC/kafka-conform
WORKDIR $SRC/kafka-conform
COPY .clusterfuzzlite/build.sh $SRC/build.sh
