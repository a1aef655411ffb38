// Package version defines Troupe's version and what it announces to Redis servers, and describes the build.
package version
