// Measures text in terminal columns. Chinese characters and emoji take two columns, and combining marks take none.
import { eastAsianWidth } from "get-east-asian-width"

const ASCII = /^[ -~]*$/
/** Marks, format characters, line separators, and the Hangul vowels and final consonants that join a syllable. */
const ZERO_WIDTH = /[\p{M}\p{Cf}\p{Zl}\p{Zp}\u1160-\u11ff\u3164\ud7b0-\ud7ff\uffa0]/u
/** The format characters that are visible: the soft hyphen, and signs that precede a number. */
const VISIBLE_FORMAT = /[\u00ad\u0600-\u0605\u06dd\u070f\u0890\u0891\u08e2\u{110bd}\u{110cd}]/u
/** The viramas of the Indic scripts, which join two consonants. */
const VIRAMA = /\u094d|\u09cd|\u0a4d|\u0acd|\u0b4d|\u0bcd|\u0c4d|\u0ccd|\u0d4d|\u0dca|\u1039|\u17d2/
const ZERO_WIDTH_JOINER = "\u200d"
const EMOJI_PRESENTATION = "\ufe0f"
/** A flag, or an emoji with a skin tone. Either takes the width of its first character. */
const EMOJI_PAIR = /(\p{Regional_Indicator})\p{Regional_Indicator}|(\p{Emoji_Modifier_Base})\p{Emoji_Modifier}/gu

export function textWidth(text: string): number {
  if (ASCII.test(text)) return text.length
  let total = 0
  // The width of the last character with its marks, which is not yet part of the total.
  let cluster = 0
  let previous = ""
  for (const character of text.replace(EMOJI_PAIR, "$1$2")) {
    if (character === ZERO_WIDTH_JOINER && VIRAMA.test(previous)) continue
    if (previous === ZERO_WIDTH_JOINER) {
      previous = ""
      continue
    }
    if (!ZERO_WIDTH.test(character) || VISIBLE_FORMAT.test(character)) {
      if (VIRAMA.test(previous)) cluster = 2
      else [total, cluster] = [total + cluster, characterWidth(character)]
    } else if (
      character === EMOJI_PRESENTATION ? /\p{Emoji}/u.test(previous) : cluster > 0 && /\p{Mc}/u.test(character)
    )
      cluster = 2
    previous = character
  }
  return total + cluster
}

function characterWidth(character: string): number {
  return /\p{Regional_Indicator}/u.test(character) ? 2 : eastAsianWidth(character.codePointAt(0) as number)
}
