// Package quicklist implements a list of any length as a doubly linked chain of nodes. Each node holds a run of entries
// in listpack encoding, so most pushes do not allocate and a long list uses little more memory than its contents.
//
//	List ─ node ⇄ node ⇄ node      node: [ free | entries | free ]
//
// A node keeps free space on both sides of its run, so pushing and popping at either end of the list normally moves no
// bytes. The size of a node is limited by list-max-listpack-size, as in Redis. An element that is larger than a whole
// node is stored as raw bytes in a plain node of its own. An index is located by summing node counts from the nearer
// end.
//
// A Cursor points to an element, and is invalidated by any modification that is not made through that cursor. Values
// alias the list and are valid until its next modification, so they must not be passed back to a method that modifies
// it.
package quicklist
