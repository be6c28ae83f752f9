import type { ComponentChildren } from 'preact'
import { useEffect } from 'preact/hooks'
import { siteName } from '../lib/site'
import { useStore } from '../lib/store'
import { visible } from '../lib/text'
import type { Tone } from './Status'
import { Text } from './Text'

interface Parent {
  children?: ComponentChildren
}

interface Headed extends Parent {
  description?: ComponentChildren
  actions?: ComponentChildren
}

export function Page({
  title,
  crumbs,
  badge,
  description,
  actions,
  children,
}: Headed & { title: string; crumbs?: [string, string][]; badge?: ComponentChildren }) {
  const site = useStore(siteName)
  useEffect(() => {
    document.title = visible([title, site, 'cairn'].filter(Boolean).join(' · '))
  }, [title, site])
  return (
    <div class="page">
      <div class="page-head">
        <div>
          {!!crumbs?.length && (
            <nav class="crumbs" aria-label="Breadcrumbs">
              {crumbs.map(([label, to]) => (
                <a key={to} href={to}>
                  <Text value={label} />
                </a>
              ))}
            </nav>
          )}
          <div class="inline">
            <h1>
              <Text value={title} />
            </h1>
            {badge}
          </div>
          {description && <p class="muted">{description}</p>}
        </div>
        {actions && <div class="inline">{actions}</div>}
      </div>
      {children}
    </div>
  )
}

export function Card({ title, description, actions, flush, children }: Headed & { title?: string; flush?: boolean }) {
  return (
    <section class="card">
      {(title || actions) && (
        <div class="card-head">
          <div>
            {title && (
              <h2>
                <Text value={title} />
              </h2>
            )}
            {description && <p class="muted">{description}</p>}
          </div>
          {actions && <div class="inline">{actions}</div>}
        </div>
      )}
      <div class={flush ? 'card-body flush' : 'card-body'}>{children}</div>
    </section>
  )
}

export const Toolbar = ({ children }: Parent) => <div class="toolbar">{children}</div>

export const Spacer = () => <span class="spacer" />

/** A row of tiles. On a phone, brief ones collapse into a line of text. */
export const Stats = ({ brief, children }: Parent & { brief?: boolean }) => <dl class={brief ? 'stats brief' : 'stats'}>{children}</dl>

export function Stat({ label, value, hint, tone }: { label: string; value: ComponentChildren; hint?: ComponentChildren; tone?: Tone }) {
  return (
    <div>
      <dt>{label}</dt>
      <dd class={`value ${tone ?? ''}`}>{value}</dd>
      {hint && <dd class="hint">{hint}</dd>}
    </div>
  )
}

export function Facts({ items }: { items: (readonly [string, ComponentChildren] | false | undefined | '')[] }) {
  return (
    <dl class="facts">
      {items.map(
        (item) =>
          item && (
            <div key={item[0]}>
              <dt>{item[0]}</dt>
              <dd>{typeof item[1] === 'string' ? <Text value={item[1]} /> : item[1]}</dd>
            </div>
          ),
      )}
    </dl>
  )
}

export function Tabs({ label, current, tabs }: { label: string; current: string; tabs: { id: string; label: string; href: string }[] }) {
  return (
    <nav class="tabs" aria-label={label}>
      {tabs.map((tab) => (
        <a key={tab.id} href={tab.href} aria-current={tab.id === current ? 'page' : undefined}>
          {tab.label}
        </a>
      ))}
    </nav>
  )
}
