// Package conf reads and rewrites files in the redis.conf format. It understands the syntax, but interprets only the
// directives that affect how a file is read: include, dir, and those whose lines accumulate.
package conf
