// The compiler accepts the functions without a body in start.go only if the package has an assembly file.
