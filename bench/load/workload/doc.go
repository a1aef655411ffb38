// Package workload defines the commands that a benchmark sends and the keys that they use.
//
// A Workload is written as command arguments in which twelve-character placeholders stand for random numbers, as in
// redis-benchmark. Compile turns them into a RESP buffer for a whole pipeline and records where the digits are. To send
// a pipeline, the driver only has to overwrite the digits and write the buffer.
//
// The numbers come from a Source, which is uniform, Zipf-distributed or, for prefilling, sequential. A Key is the
// argument by which a request is routed in a cluster.
package workload
