// Package propagate translates the effects of a command on a shard into commands that have the same effects on a
// downstream redis-server. Most commands are propagated verbatim. Commands that depend on time or randomness are
// rewritten the way Redis rewrites them. A saga step without a rule of its own is propagated as the full value of each
// key that it changed, so new steps work without any change to this package.
package propagate
