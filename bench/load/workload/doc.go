// Package workload defines the commands that a benchmark sends and the keys that they use.
//
// A Workload is written as command arguments in which twelve-character placeholders stand for random numbers, as in
// redis-benchmark. There are two load drivers, redis-benchmark and the built-in one, and they share this definition.
// redis-benchmark takes the arguments as they are. For the built-in driver, Compile turns them into a RESP buffer for a
// whole pipeline and records where the digits are, so sending a pipeline only requires overwriting the digits and
// writing the buffer.
//
// A Key identifies the placeholder that is used to route a request in a cluster. The numbers come from a Source, which
// is uniform, Zipf-distributed, or sequential for prefilling.
package workload
