package subscribe

import "time"

// workerIdleTime is how long a goroutine that has handled a delivery waits for another.
const workerIdleTime = 20 * time.Millisecond

// start runs task in the background. It prefers a goroutine that has just become idle, because a
// new one must first grow its stack for a transaction.
func (l *lanes) start(task func()) {
	select {
	case l.tasks <- task:
	default:
		l.running.Go(func() { l.work(task) })
	}
}

// work runs task, and then further tasks for as long as they follow closely.
func (l *lanes) work(task func()) {
	task()
	idle := time.NewTimer(workerIdleTime)
	defer idle.Stop()
	for {
		select {
		case task = <-l.tasks:
			task()
			idle.Reset(workerIdleTime)
		case <-idle.C:
			return
		case <-l.stopped:
			return
		}
	}
}
