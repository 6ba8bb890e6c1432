package posixclient_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"dfs/posixclient"
)

// In the examples, addrs lists some nodes as host:port, and check ends the program on an error. After dfs login, addrs
// can be nil: Dial then takes the addresses and the credentials from the configuration.
func Example() {
	client, err := posixclient.Dial(context.Background(), addrs, posixclient.Options{})
	check(err)
	defer func() { check(client.Close()) }()

	check(client.WriteFile("/hello.txt", []byte("durable on a majority"), 0o644))
	text, err := client.ReadFile("/hello.txt")
	check(err)
	fmt.Println(string(text))

	_, err = client.Stat("/missing")
	fmt.Println(errors.Is(err, fs.ErrNotExist))
	// Output:
	// durable on a majority
	// true
}

// Readers see either the old file or the whole new one.
func ExampleClient_Rename() {
	client, err := posixclient.Dial(context.Background(), addrs, posixclient.Options{})
	check(err)
	defer func() { check(client.Close()) }()

	check(client.WriteFile("/settings.new", []byte("version 2"), 0o644))
	check(client.Rename("/settings.new", "/settings"))
	info, err := client.Stat("/settings")
	check(err)
	fmt.Println(info.Name(), info.Size())
	// Output: settings 9
}

func ExampleClient_Setxattr() {
	client, err := posixclient.Dial(context.Background(), addrs, posixclient.Options{})
	check(err)
	defer func() { check(client.Close()) }()

	check(client.WriteFile("/photo.jpg", nil, 0o644))
	check(client.Setxattr("/photo.jpg", "user.place", []byte("Lisbon"), 0))
	place, err := client.Getxattr("/photo.jpg", "user.place")
	check(err)
	fmt.Println(string(place))
	// Output: Lisbon
}

func ExampleClient_FS() {
	client, err := posixclient.Dial(context.Background(), addrs, posixclient.Options{})
	check(err)
	defer func() { check(client.Close()) }()

	check(client.MkdirAll("/site/docs", 0o755))
	check(client.WriteFile("/site/docs/index.html", nil, 0o644))
	check(fs.WalkDir(client.FS("/site"), ".", func(path string, _ fs.DirEntry, err error) error {
		fmt.Println(path)
		return err
	}))
	// Output:
	// .
	// docs
	// docs/index.html
}

// A lock file lets one worker in the whole cluster run at a time.
func ExampleFile_Flock() {
	client, err := posixclient.Dial(context.Background(), addrs, posixclient.Options{})
	check(err)
	defer func() { check(client.Close()) }()

	first, err := client.Open("/job.lock", os.O_RDWR|os.O_CREATE, 0o644)
	check(err)
	check(first.Flock(syscall.LOCK_EX))

	second, err := client.Open("/job.lock", os.O_RDWR, 0)
	check(err)
	defer func() { check(second.Close()) }()
	fmt.Println(second.Flock(syscall.LOCK_EX | syscall.LOCK_NB))

	check(first.Close())
	fmt.Println(second.Flock(syscall.LOCK_EX))
	// Output:
	// flock /job.lock: resource temporarily unavailable
	// <nil>
}
