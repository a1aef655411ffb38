// Package argbuf copies and packs command arguments that must outlive the buffer in which they arrived. It also splits
// and quotes arguments in Redis's inline syntax.
package argbuf
