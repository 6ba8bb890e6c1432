package command

import (
	"strings"
	"testing"

	"dfs/tests/harness"
)

// typist runs commands against one node, with DFS_CLUSTER set to env.
type typist struct {
	t    *testing.T
	addr string
	env  string
}

func newTypist(t *testing.T, serverArgs ...string) typist {
	t.Helper()
	addr := harness.Start(t, harness.Options{Nodes: 1, Args: serverArgs}).Addresses()
	return typist{t, addr, addr}
}

func (u typist) withEnv(cluster string) typist {
	u.env = cluster
	return u
}

// run splits line at spaces. In its words ADDR stands for the node's address and ␣ for a space.
func (u typist) run(in, line string, code int, says string) {
	u.t.Helper()
	expand := strings.NewReplacer("ADDR", u.addr, "␣", " ")
	args := strings.Fields(line)
	for i := range args {
		args[i] = expand.Replace(args[i])
	}
	want(u.t, "dfs "+line, dfs(u.t, in, []string{"DFS_CLUSTER=" + expand.Replace(u.env)}, args...), code, says)
}

func TestFileCommandsTakeClusterAndPathAlike(t *testing.T) {
	u := newTypist(t, "--allow-ids", "all")
	bare := u.withEnv("")
	for _, way := range []struct {
		typist
		cluster string
	}{{u, ""}, {u, "ADDR"}, {bare, "ADDR"}, {bare, "-c ADDR"}, {bare, "dfs://ADDR"}, {u.withEnv("127.0.0.1:1"), "--cluster ADDR"}} {
		for _, step := range [][3]string{
			{"mkdir", "dfs:/d", "^$"}, {"write", "dfs:/d/f", "^$"}, {"read", "dfs:/d/f", "^ls\n$"}, {"open", "dfs:d/f", "size    3"},
			{"mv", "dfs:/d/f dfs:/d/g", "^$"}, {"cp", "dfs:/d/g dfs:/d/h", "^$"}, {"stat", "dfs:/d/h", "size    3"},
			{"ls", "dfs:/d", "^g\nh\n$"}, {"ls", "dfs:/", "^d\n$"}, {"ls", "", "^d\n$"}, {"shell", "", " d\n$"}, {"rm", "-r dfs:/d", "^$"},
		} {
			way.run("ls\n", step[0]+" "+way.cluster+" "+step[1], 0, step[2])
		}
	}
	u.run("", "write /12:30", 0, "^$")
	u.run("", "ls 12:30", 0, "^12:30\n$") // a file that is named like an address
	u.run("", "ls 127.0.0.1:1", 1, "no such file.*write -c 127.0.0.1:1")
	u.run("", "mv a b c", 2, `"a" is one argument too many.*write -c a`)
	u.run("", "mv /a /b /c", 2, `too many arguments; example: dfs mv `)
	u.run("", "mv boxa:99999 /b /c", 2, `the first of 3 arguments must be the cluster`)
	u.run("", "rm /12:30 dfs://boxa/f", 2, `ambiguous.*-c boxa and dfs:/f`)
	u.run("", "stat -c ADDR 127.0.0.1:1 /", 2, `both --cluster .* give one`)
	u.withEnv("a:b").run("", "ls", 2, `\$DFS_CLUSTER: node address "a:b"`)
	bare.run("", "read ADDR", 2, `an argument is missing after the cluster`)
	bare.run("", "ls dfs:/", 2, `no cluster given`)
}

func TestFileCommandsTakeSizesAndDurations(t *testing.T) {
	u := newTypist(t, "--allow-ids", "all")
	u.run(strings.Repeat("x", 2000), "write --wait 30 --offset 1.5K --length 1K /f", 0, "^$")
	u.run("", "stat --wait 1min /f", 0, "size    2560\n")
	u.run("", "read --wait 1d --offset 0x600 --length 010 /f", 0, "^x{8}$")
	u.run("", "read --offset 2.5K --length -1 /f", 0, "^$")
	u.run("open /f rw\ntrunc 3 1.5G\nseek 3 -0.5G end\n", "shell", 0, "^3\n1073741824\n$")
	u.run("", "read --length 1,5K /f", 2, "ambiguous.*such as")
	u.run("", "ls --wait 1M", 2, "minutes or months.*such as")
}

func TestShellQuotesAndEncodings(t *testing.T) {
	u := newTypist(t, "--allow-ids", "all")
	u.run("\ufeffmkdir \"x\"\r\n# it's \"open\r\nmkdir it's\r\nopen \"/a b\" w,creat\r\nwrite 3 \"kept\" 'too\r\nmv 'a b' dfs:/c\"d\r\n",
		"shell", 0, "^3\n11 bytes\n$")
	u.run("", "ls -0", 0, "^c\"d\x00it's\x00x\x00$")
	u.run("\xff\xfec\x00a\x00t\x00 \x00c\x00\"\x00d\x00\r\x00\n\x00", "shell", 0, `^"kept" 'too$`)
	u.run("cd x\nrm \"\"\n", "shell", 2, "line 2: the path is empty")
	u.run("mkdir \"y z\n", "shell", 2, `line 1: the quote in "y z is not closed; write "y z"`)
	u.run("# one\rmkdir y\r", "shell", 2, "line 1: a carriage return")
}

func TestNamesCannotControlTheTerminal(t *testing.T) {
	const name, shown = "/a\x1b]0;title\a", `a\x1b]0;title\a`
	u := newTypist(t, "--allow-ids", "all")
	u.run(name, "write "+name, 0, "^$")
	u.run("ln "+name+" /link\n", "shell", 0, "^$")
	u.run("", "stat "+name, 0, "^path    "+name+"\n") // a pipe gets the real name
	u.run("", "ls -0", 0, "^"+name[1:]+"\x00link\x00$")
	u.run("", "ls -0 -l", 2, "leave out -l")
	for line, code := range map[string]int{
		"stat " + name: 0, "open " + name: 0, "ls / " + name: 0, "ls -l /link": 0, "cp dfs:" + name + " dfs:/copy": 0,
		"read " + name + "/x": 1, "cp dfs:" + name + "x dfs:/copy " + t.TempDir(): 1,
	} {
		s := startTerminal(t, append(strings.Fields(line), "-c", u.addr)...)
		s.ends(code)
		s.shows("title")
		s.showedEscaped(`a\x1b]0;`)
	}
	s := startTerminal(t, "shell", "-c", u.addr)
	for _, line := range []string{"cat /link", `open "` + shown + "\"\rfds", "read 3", `cd "` + shown + `"`} {
		s.shows("dfs> ")
		s.types(line + "\rexit-marker\r")
		s.shows(`unknown command "exit-marker"`)
	}
	s.showedEscaped(shown + "dfs> ")
}

// showedEscaped checks that the screen holds escaped, and no operating system command (ESC ]).
func (s *terminal) showedEscaped(escaped string) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if screen := s.screen.String(); strings.Contains(screen, "\x1b]") || !strings.Contains(screen, escaped) {
		s.t.Errorf("%q shows %q", s.cmd.Args[1:], screen)
	}
}

func TestWriteAsNobodyNamesTheCure(t *testing.T) {
	u := newTypist(t)
	const advice = "user nobody, unless they were started with --allow-ids 0 "
	u.run("x", "write /f", 1, "^dfs: open /f: permission denied; .*"+advice)
	u.run("mkdir d\n", "shell", 1, advice)
	u.run("", "cp /proc/version /proc/uptime dfs:/", 1, "2 files .*"+advice)
}
