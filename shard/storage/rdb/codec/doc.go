// Package codec holds what a data type needs to read and write its values in Redis's RDB format: numbers, strings,
// compactly encoded sequences, and a memory budget. Each data type provides a Codec. Package rdb uses the Codecs to
// read and write files and DUMP payloads.
package codec
