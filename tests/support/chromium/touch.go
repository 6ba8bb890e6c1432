package chromium

import (
	"errors"
	"fmt"
	"math"
	"time"
)

const swipePixelsPerSecond = 2000

// ErrOutOfReach is the error for an element that is missing, outside the window or covered.
var ErrOutOfReach = errors.New("a finger cannot reach the element")

// Point is a position in the window, in CSS pixels.
type Point struct{ X, Y float64 }

// EmulateTouch gives the window a touch screen, or takes it away.
func (s *Session) EmulateTouch(isOn bool) error {
	return s.DevTools("Emulation.setTouchEmulationEnabled", Object{"enabled": isOn, "maxTouchPoints": 5})
}

// Resize sets the window's size in CSS pixels.
func (s *Session) Resize(width, height int) error {
	return s.DevTools("Emulation.setDeviceMetricsOverride",
		Object{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false})
}

// Reach returns the middle of the element that a JavaScript expression yields. It does not scroll.
func (s *Session) Reach(element string) (Point, error) {
	const middle = `((e) => {
		if (!e) return null;
		const { left, top, width, height } = e.getBoundingClientRect();
		const [x, y] = [left + width / 2, top + height / 2];
		return e.contains(document.elementFromPoint(x, y)) ? { x, y } : null;
	})(%s)`
	var at *Point
	if err := s.Evaluate(fmt.Sprintf(middle, element), &at); err != nil {
		return Point{}, err
	}
	if at == nil {
		return Point{}, fmt.Errorf("%w: %s", ErrOutOfReach, element)
	}
	return *at, nil
}

// Await waits up to a minute until a JavaScript expression is true.
func (s *Session) Await(condition string) error {
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(25 * time.Millisecond) {
		var holds bool
		if err := s.Evaluate("Boolean("+condition+")", &holds); err != nil || holds {
			return err
		}
	}
	return fmt.Errorf("waited in vain until %s", condition)
}

// touch sends an event of one finger. The browser takes the finger's speed from the given times.
func (s *Session) touch(event string, when time.Time, at ...Point) error {
	points := []Object{}
	for _, p := range at {
		points = append(points, Object{"x": p.X, "y": p.Y})
	}
	return s.DevTools("Input.dispatchTouchEvent",
		Object{"type": event, "touchPoints": points, "timestamp": float64(when.UnixMicro()) / 1e6})
}

// Tap touches the screen briefly. A touch event of DevTools waits for the page, so on a busy machine two of them make a
// long press. A gesture without a duration sends both at once. It ends in a click only if the browser derives it from
// the mouse.
func (s *Session) Tap(at Point) error {
	const mouseAsFinger = "Emulation.setEmitTouchEventsForMouse"
	gesture := Object{"x": at.X, "y": at.Y, "duration": 0, "gestureSourceType": "mouse"}
	return errors.Join(s.DevTools(mouseAsFinger, Object{"enabled": true}),
		s.DevTools("Input.synthesizeTapGesture", gesture),
		s.DevTools(mouseAsFinger, Object{"enabled": false}))
}

// Hold rests a finger on the screen until a JavaScript expression is true.
func (s *Session) Hold(at Point, until string) error {
	return errors.Join(s.touch("touchStart", time.Now(), at), s.Await(until), s.touch("touchEnd", time.Now()))
}

// Swipe moves a finger quickly, and lifts it while it moves. It returns when the page has stopped scrolling.
func (s *Session) Swipe(from, to Point) error {
	const moves = 8
	const untilStill = `new Promise((resolve) => {
		const check = (last, frames) => frames === 6 ? resolve(true)
			: requestAnimationFrame(() => check(scrollY, scrollY === last ? frames + 1 : 0));
		check(scrollY, 0);
	})`
	right, down := (to.X-from.X)/moves, (to.Y-from.Y)/moves
	pause := time.Duration(math.Hypot(right, down) / swipePixelsPerSecond * float64(time.Second))
	when := time.Now()
	err := s.touch("touchStart", when, from)
	for range moves {
		from = Point{X: from.X + right, Y: from.Y + down}
		when = when.Add(pause)
		err = errors.Join(err, s.touch("touchMove", when, from))
	}
	return errors.Join(err, s.touch("touchEnd", when), s.Evaluate(untilStill, nil))
}

// reach waits until a finger can reach an element. It scrolls only if the element is out of reach.
func (b Browser) reach(element string) (at Point) {
	b.T.Helper()
	b.Until("a finger can reach "+element, func() bool {
		var err error
		if at, err = b.Session.Reach(element); errors.Is(err, ErrOutOfReach) {
			Evaluate[any](b, "("+element+`)?.scrollIntoView({ block: "center" })`)
			return false
		}
		b.must(err)
		return true
	})
	return at
}

// Tap touches the element that a JavaScript expression yields.
func (b Browser) Tap(element string) {
	b.T.Helper()
	b.must(b.Session.Tap(b.reach(element)))
}

// Hold rests a finger on an element until a JavaScript expression is true.
func (b Browser) Hold(element, until string) {
	b.T.Helper()
	b.must(b.Session.Hold(b.reach(element), until))
}

// Swipe moves a finger from the middle of an element, by so many pixels.
func (b Browser) Swipe(element string, right, down float64) {
	b.T.Helper()
	from := b.reach(element)
	b.must(b.Session.Swipe(from, Point{X: from.X + right, Y: from.Y + down}))
}
