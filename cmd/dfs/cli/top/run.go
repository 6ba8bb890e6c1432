package top

import (
	"context"
	"io"
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"

	"dfs/internal/base/retry"
)

// Print writes one sample as plain text, with the rates over interval. If the mounts are unknown, it writes what it
// has and returns the reason.
func Print(ctx context.Context, source Source, interval time.Duration, out io.Writer) error {
	checked := make(chan health, 1)
	go func() { checked <- askHealth(ctx, source) }()
	var b board
	if b.add(askLeader(ctx, source)); b.err == nil {
		if err := retry.Sleep(ctx, interval); err != nil {
			return err
		}
		b.add(askLeader(ctx, source))
	}
	b.health = <-checked
	if _, err := io.WriteString(out, b.plain()); err != nil {
		return err
	}
	return b.err
}

// Run fills the terminal out and refreshes it, until the user quits or ctx ends.
func Run(ctx context.Context, source Source, interval time.Duration, out io.Writer) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	program := tea.NewProgram(new(model), tea.WithOutput(out), tea.WithoutSignalHandler(), tea.WithFPS(15))
	poll := func(ask func() tea.Msg) {
		for ctx.Err() == nil {
			program.Send(ask())
			_ = retry.Sleep(ctx, interval) // the loop's condition sees the same error
		}
	}
	go poll(func() tea.Msg { return askHealth(ctx, source) })
	go poll(func() tea.Msg { return askLeader(ctx, source) })
	context.AfterFunc(ctx, program.Quit)
	_, err := program.Run()
	return err
}

type model struct {
	board board
	view  viewport
}

func (*model) Init() tea.Cmd { return nil }

func (m *model) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case health:
		m.board.health = msg
	case sample:
		m.board.add(msg)
	case tea.WindowSizeMsg:
		m.view.width, m.view.height = msg.Width, msg.Height
	case tea.KeyPressMsg:
		return m, m.press(msg.String())
	}
	return m, nil
}

func (m *model) press(key string) tea.Cmd {
	switch v := &m.view; key {
	case "q", "esc", "ctrl+c":
		return tea.Quit
	case "ctrl+z":
		return tea.Suspend
	case "s":
		v.order, v.first = (v.order+1)%len(orders), 0
	case "down", "j":
		v.first++
	case "up", "k":
		v.first--
	case "pgdown", "space":
		v.first += v.height / 2
	case "pgup":
		v.first -= v.height / 2
	}
	return nil
}

func (m *model) View() tea.View {
	if m.view.width == 0 || m.view.height == 0 { // a serial line has no size
		m.view.width, m.view.height = 80, 24
	}
	view := tea.NewView(strings.Join(m.board.screen(&m.view), "\n"))
	view.AltScreen = true
	return view
}
