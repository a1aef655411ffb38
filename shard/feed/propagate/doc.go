// Package propagate translates what a command did on a shard into the commands that make a downstream redis-server do
// the same. Most commands are propagated verbatim. Those that depend on time or randomness are rewritten the way Redis
// rewrites them. A saga step that has no rule of its own sends the full value of each key that it changed, so a new
// step is propagated correctly without any change to this package.
package propagate
