// Package config holds the settings for CONFIG GET and CONFIG SET, under their Redis names.
//
// The definition of a setting is called a parameter, as in Redis. A single table lists the type, default and scope of
// each one. A parameter is either cluster-wide and stored in the catalog, or local to one node. The table also marks
// the parameters that have no effect in Troupe. Some of those accept any value. The others cannot be changed, because
// accepting a new value would be misleading.
//
// A Store validates all values of a CONFIG SET before it applies any, and then passes the complete configuration to its
// node. Sessions and shards read immutable snapshots.
package config
