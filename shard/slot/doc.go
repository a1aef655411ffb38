// Package slot maps keys to the 16384 hash slots of Redis Cluster. A key's slot is the CRC16 (XMODEM) of the key, or of
// its {hash tag}, modulo 16384, which is what cluster-mode clients compute too. A cluster's key patterns can make
// another part of a key act as its hash tag; see topology.KeyPatterns.
package slot
