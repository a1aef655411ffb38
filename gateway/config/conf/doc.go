// Package conf reads and rewrites files in the format of redis.conf. It knows the syntax, and of the directives only those
// that change how a file is read: include, dir, and those whose lines add up.
package conf
