// Package propagate tells which commands make a redis-server do what a command has done on a shard. Most commands stand for
// themselves. Those that depend on time or chance are rewritten as Redis rewrites them. A step of a saga without a rule of its
// own sends the keys that it has changed whole, so a new step is right without anybody thinking of this package.
package propagate
