// Package diagnostics collects the files that `troupe diagnose` puts into an archive for a bug report.
//
// The files must contain no secrets, keys, values or command arguments. Numbers are always kept, but text is kept only
// if an allow-list names it, so a new setting, field or log attribute is hidden until it is added to a list. The lists
// for settings and for the log are in packages config and stats, and the others are in redact.go.
package diagnostics
