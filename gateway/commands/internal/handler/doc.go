// Package handler provides what the handlers in the subpackages of gateway/commands have in common: parsing arguments,
// writing replies, and running saga programs and catalog operations.
package handler
