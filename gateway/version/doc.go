// Package version defines Troupe's version and describes the build.
package version
