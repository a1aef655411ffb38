// Package bitmap implements the commands that treat a string as an array of bits, with the most significant bit of each
// byte first. Bits past the end of a string, and all bits of a missing key, are zero. BITOP takes several keys and is
// implemented in package programs.
package bitmap
