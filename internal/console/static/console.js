// Refreshes the elements marked data-live. Reloading the page has the same effect.
// Refreshing pauses while the page is hidden, while the user is typing or has ticked or
// expanded something, and when it is switched off. Content under the cursor does not move.
// A run's page also shows a model's text or a step's progress as it arrives.
'use strict'
;(function () {
  const all = document.getElementById('tick-all')
  if (all) {
    all.hidden = false
    all.addEventListener('click', function () {
      const boxes = [...document.querySelectorAll('#items input[type=checkbox]')]
      const on = !boxes.every(b => b.checked)
      for (const b of boxes) b.checked = on
    })
  }

  // A bulk action continues by itself, unless the operator came back to this page after stopping it.
  const batch = document.getElementById('next-batch')
  if (batch && performance.getEntriesByType('navigation')[0].type === 'navigate') {
    batch.querySelector('button').hidden = true
    const timer = setTimeout(() => batch.submit(), 100)
    batch.querySelector('a').addEventListener('click', () => clearTimeout(timer))
  }

  const button = document.getElementById('live')
  if (!button || !window.EventSource || document.body.dataset.still !== undefined) return
  button.hidden = false
  let on = sessionStorage.getItem('live') !== 'off'
  let source = null
  let busy = false
  let again = false // an event has come during a refresh
  const draft = document.getElementById('draft')
  let storedText = null // the text node of a reply that the next refresh will show

  function show() {
    button.setAttribute('aria-pressed', String(on))
    button.textContent = on ? 'Live' : 'Paused'
  }

  function still() {
    const at = document.activeElement
    // Loading a page with a retry form would plan that retry again.
    return document.hidden || (at && at.closest('form:not(.quiet)')) ||
      document.querySelector('[data-live] details[open], [data-live] :checked, #retry form')
  }

  async function refresh() {
    again = busy
    if (busy || still()) return
    busy = true
    const stored = storedText
    try {
      const answer = await fetch(location.href, { headers: { Accept: 'text/html' }, cache: 'no-store' })
      if (!answer.ok || answer.redirected) return
      const next = new DOMParser().parseFromString(await answer.text(), 'text/html')
      if (still()) return // the operator began to edit while the page was loading
      for (const old of document.querySelectorAll('[data-live][id]')) {
        const fresh = next.getElementById(old.id)
        if (!fresh || fresh.isEqualNode(old) || old.contains(document.activeElement) || old.matches(':hover:not([data-grows])')) continue
        old.replaceWith(fresh)
      }
      document.title = next.title
      if (stored && stored.isConnected) showDraft('', '')
    } catch {
      // The next tick tries again.
    } finally {
      busy = false
      if (again) refresh()
    }
  }

  function showDraft(step, text) {
    draft.querySelector('.note').textContent = step
    draft.querySelector('.message').textContent = text
    draft.hidden = !text
  }

  function onTaskEvent(message) {
    const e = JSON.parse(message.data)
    const form = document.getElementById('message')
    const text = draft.querySelector('.message')
    if (e.type === 'run' && form && !form.querySelector('textarea').value) location.replace('/runs/' + e.run_id + '#message')
    if (e.type === 'end' && form) form.hidden = true
    if (e.type === 'discard') showDraft('', '')
    else if (e.type !== 'text') {
      if (e.type === 'turn') storedText = text.firstChild
      refresh()
    } else if (e.run_id !== draft.dataset.run) return
    else if (e.offset) text.append(e.text)
    else showDraft(e.step_id, e.text)
  }

  function listen() {
    if (source || !on || document.hidden) return
    source = new EventSource(draft ? draft.dataset.events : '/live')
    if (draft) source.addEventListener('open', () => showDraft('', '')) // each connection sends the text from its start
    source.addEventListener('task', onTaskEvent)
    source.addEventListener('tick', refresh)
  }

  function stop() {
    if (source) source.close()
    source = null
  }

  button.addEventListener('click', function () {
    on = !on
    sessionStorage.setItem('live', on ? 'on' : 'off')
    show()
    if (on) { listen(); refresh() } else { stop() }
  })
  document.addEventListener('visibilitychange', function () {
    if (document.hidden) stop()
    else { listen(); refresh() }
  })
  show()
  listen()
})()
