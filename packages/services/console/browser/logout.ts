// Logs out by replacing the Basic login that the browser has cached. Other tabs leave their pages too, which ends their
// live streams.
export function offerLogout(): void {
  const link = document.querySelector<HTMLAnchorElement>('[data-logout]')
  if (link === null) return

  const tabs = new BroadcastChannel('logout')
  tabs.addEventListener('message', () => location.replace(link.href))
  link.addEventListener('click', (event) => {
    event.preventDefault()
    // Unlike fetch, XMLHttpRequest stores its credentials in the browser's cache.
    const request = new XMLHttpRequest()
    request.open('GET', link.href, true, 'logged-out', '')
    request.addEventListener('loadend', () => {
      tabs.postMessage(null)
      location.replace(link.href)
    })
    request.send()
  })
}
