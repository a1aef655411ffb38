// Package datacmd implements the commands that copy or recover a cluster's data: `troupe import`, `troupe backup`,
// `troupe restore`, `troupe standby` and `troupe repair`.
package datacmd
