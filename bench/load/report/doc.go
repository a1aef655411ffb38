// Package report holds the results of a benchmark run and renders them as a text table, as JSON, or as a standalone
// chart.
//
// A run measures a target server and optionally compares it with other servers, called peers. Each of these is one side
// of the comparison. A Report has one Row for each workload and pipeline depth. A row holds the medians and the
// target-to-peer ratios. It also keeps every round of every side, so that readers can judge the variance. A value that
// could not be measured is 0 and is shown as a dash; it is never estimated.
//
// A Scale is the report of the command bench/scale, which measures clusters of several sizes. Zero is a possible result
// there, so its unmeasured values are Unknown instead.
package report
