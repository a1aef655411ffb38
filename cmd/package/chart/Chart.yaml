apiVersion: v2
name: troupe
description: A distributed, Redis-compatible data store. The pods form a cluster automatically.
type: application
version: 0.1.0
appVersion: 0.1.0
home: https://github.com/troupedb/troupe
