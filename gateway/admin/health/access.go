package health

// checkConfiguredUsers reports a node that would be restarted with a password or with users that are not in force.
func checkConfiguredUsers(n *nodeStats) *Finding {
	if n.Vitals.Access == nil || n.Vitals.Access.UsersDifference == "" {
		return nil
	}
	return warning("users_differ", "On "+n.name+", "+n.Vitals.Access.UsersDifference+".",
		"The cluster's users remain in force, but a restart may fail or bring back old passwords. Update the "+
			"password file, or save the users with ACL SAVE or CONFIG REWRITE. If the value comes from a flag or an "+
			"environment variable, change it and restart the node.")
}

func checkAdministrator(n *nodeStats) *Finding {
	if n.Vitals.Access == nil || !n.Vitals.Access.NoAdministrator {
		return nil
	}
	return warning("no_administrator", "No user can log in and change the users.",
		"If an administrator is still connected, run ACL SETUSER there. Otherwise restart one node with "+
			"--reset-access LABEL and --requirepass-file FILE.")
}
