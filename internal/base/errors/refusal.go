package errors

// Refusal is in the chain of an error that arose because the nodes refuse this client, such as for a revoked
// certificate. Advice to check whether the nodes run would mislead then. It does not change an error's kind.
type Refusal struct{ Reason string }

func (r *Refusal) Error() string { return "the cluster refuses this client: " + r.Reason }
