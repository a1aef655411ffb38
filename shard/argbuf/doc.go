// Package argbuf copies and packs command arguments, for code that keeps them longer than the buffer in which they
// arrived. It also splits and quotes arguments in Redis's inline syntax.
package argbuf
