// Package config holds the settings that CONFIG GET and CONFIG SET operate on, under their Redis names.
//
// A single table defines the type, default and scope of each parameter. A parameter is either cluster-wide and stored
// in the catalog, or local to one node. The table also records how Troupe treats it: the value takes effect, is
// accepted without effect, or cannot be changed because accepting it would be misleading.
//
// A Store validates all values of a CONFIG SET before it applies any, and then passes the complete configuration to its
// node. Sessions and shards read immutable snapshots.
package config
