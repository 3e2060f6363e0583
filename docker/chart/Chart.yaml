apiVersion: v2
name: belvedere
description: A Cassandra-compatible wide-column store with consistent materialized views
type: application
version: 0.10.0
appVersion: "0.10.0"
