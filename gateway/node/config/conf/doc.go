// Package conf reads and rewrites files in the redis.conf format. It parses every line, but interprets only the
// directives that affect how a file is read: include, dir, and the directives whose arguments accumulate across lines.
package conf
