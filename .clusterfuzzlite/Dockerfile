# ClusterFuzzLite builds the targets in its Rust image, with this repository in $SRC.
FROM gcr.io/oss-fuzz-base/base-builder-rust
COPY . $SRC/kafka-conform
WORKDIR $SRC/kafka-conform
COPY .clusterfuzzlite/build.sh $SRC/build.sh
