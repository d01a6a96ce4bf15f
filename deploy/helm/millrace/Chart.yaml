apiVersion: v2
name: millrace
description: A stream processor with the architecture of Apache Flink whose user code is WebAssembly
type: application
version: 0.8.0
appVersion: 0.8.0
# For StatefulSet ordinals that start at 1.
kubeVersion: ">=1.31.0-0"
