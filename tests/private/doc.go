// Package private tests clusters with TLS as their users meet them: dfs init, join, login and secure, typed on machines
// that each have their own network, processes, host name, /etc and /var.
package private
