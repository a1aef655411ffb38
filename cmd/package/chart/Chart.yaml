apiVersion: v2
name: troupe
description: A distributed store that any Redis client takes for one Redis. Its pods cluster by themselves.
type: application
version: 0.1.0
appVersion: 0.1.0
home: https://github.com/troupedb/troupe
