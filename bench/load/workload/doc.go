// Package workload defines the commands that a benchmark sends and the keys that they use.
//
// A Workload is written as command arguments in which twelve-character placeholders stand for random numbers, as in
// redis-benchmark. Both drivers use the same definition. redis-benchmark takes the arguments as they are, and Compile
// turns them into a RESP buffer for a whole pipeline and records where the digits are. Sending a pipeline then only
// requires overwriting the digits and writing the buffer. A Key identifies the number that determines a request's
// primary in a cluster. The numbers come from a Source, which is uniform, Zipf-distributed, or sequential for
// prefilling.
package workload
