apiVersion: v2
name: cairn
description: A cluster that speaks Kafka and ZooKeeper, with TLS and authentication by default
type: application
kubeVersion: ">=1.28.0-0"
# `make packages` replaces both versions, and so pins the image that it builds.
version: 0.0.0
appVersion: ""
