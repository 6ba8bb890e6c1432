// Package repository tests backup targets and the commands on repositories, against OpenSSH and versitygw on loopback.
package repository
