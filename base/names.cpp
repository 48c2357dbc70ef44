#include "base/names.h"

#include <fmt/format.h>

#include <algorithm>
#include <unordered_map>
#include <utility>

#include "base/utf8.h"

namespace consim::base {
namespace {

// From the Unicode Character Database. In each pair, the first letter stands for the second one
// followed by the combining mark. The pairs without a mark are mostly those of case folding.
constexpr struct {
  char32_t mark;
  std::u32string_view pairs;
} kEquivalents[] = {
    {0x0,
     U"ÀàÁáÂâÃãÄäÅåÆæÇçÈèÉéÊêËëÌìÍíÎîÏïÐðÑñÒòÓóÔôÕõÖöØøÙùÚúÛûÜüÝýÞþĀāĂăĄąĆćĈĉĊċČčĎďĐđĒēĔĕĖėĘę"
     U"ĚěĜĝĞğĠġĢģĤĥĦħĨĩĪīĬĭĮįĲĳĴĵĶķĹĺĻļĽľĿŀŁłŃńŅņŇňŊŋŌōŎŏŐőŒœŔŕŖŗŘřŚśŜŝŞşŠšŢţŤťŦŧŨũŪūŬŭŮůŰűŲų"
     U"ŴŵŶŷŸÿŹźŻżŽžſsƁɓƂƃƄƅƆɔƇƈƉɖƊɗƋƌƎǝƏəƐɛƑƒƓɠƔɣƖɩƗɨƘƙƜɯƝɲƟɵƠơƢƣƤƥƦʀƧƨƩʃƬƭƮʈƯưƱʊƲʋƳƴƵƶƷʒƸƹƼƽ"
     U"ǄǆǅǆǇǉǈǉǊǌǋǌǍǎǏǐǑǒǓǔǕǖǗǘǙǚǛǜǞǟǠǡǢǣǤǥǦǧǨǩǪǫǬǭǮǯǱǳǲǳǴǵǶƕǷƿǸǹǺǻǼǽǾǿȀȁȂȃȄȅȆȇȈȉȊȋȌȍȎȏȐȑȒȓȔȕ"
     U"ȖȗȘșȚțȜȝȞȟȠƞȢȣȤȥȦȧȨȩȪȫȬȭȮȯȰȱȲȳȺⱥȻȼȽƚȾⱦɁɂɃƀɄʉɅʌɆɇɈɉɊɋɌɍɎɏͰͱͲͳ\u0374ʹͶͷͿϳΆάΈέΉήΊίΌόΎύΏώ"
     U"ΑαΒβΓγΔδΕεΖζΗηΘθΙιΚκΛλΜμΝνΞξΟοΠπΡρΣσΤτΥυΦφΧχΨψΩωΪϊΫϋςσϏϗϐβϑθϕφϖπϘϙϚϛϜϝϞϟϠϡϢϣϤϥϦϧϨϩϪϫϬϭ"
     U"ϮϯϰκϱρϴθϵεϷϸϹϲϺϻϽͻϾͼϿͽЀѐЁёЂђЃѓЄєЅѕІіЇїЈјЉљЊњЋћЌќЍѝЎўЏџАаБбВвГгДдЕеЖжЗзИиЙйКкЛлМмНнОоПп"
     U"РрСсТтУуФфХхЦцЧчШшЩщЪъЫыЬьЭэЮюЯяѠѡѢѣѤѥѦѧѨѩѪѫѬѭѮѯѰѱѲѳѴѵѶѷѸѹѺѻѼѽѾѿҀҁҊҋҌҍҎҏҐґҒғҔҕҖҗҘҙҚқҜҝ"
     U"ҞҟҠҡҢңҤҥҦҧҨҩҪҫҬҭҮүҰұҲҳҴҵҶҷҸҹҺһҼҽҾҿӀӏӁӂӃӄӅӆӇӈӉӊӋӌӍӎӐӑӒӓӔӕӖӗӘәӚӛӜӝӞӟӠӡӢӣӤӥӦӧӨөӪӫӬӭӮӯӰӱӲӳ"
     U"ӴӵӶӷӸӹӺӻӼӽӾӿԀԁԂԃԄԅԆԇԈԉԊԋԌԍԎԏԐԑԒԓԔԕԖԗԘԙԚԛԜԝԞԟԠԡԢԣԤԥԦԧԨԩԪԫԬԭԮԯԱաԲբԳգԴդԵեԶզԷէԸըԹթԺժԻիԼլԽխ"
     U"ԾծԿկՀհՁձՂղՃճՄմՅյՆնՇշՈոՉչՊպՋջՌռՍսՎվՏտՐրՑցՒւՓփՔքՕօՖֆḀḁḂḃḄḅḆḇḈḉḊḋḌḍḎḏḐḑḒḓḔḕḖḗḘḙḚḛḜḝḞḟḠḡḢḣ"
     U"ḤḥḦḧḨḩḪḫḬḭḮḯḰḱḲḳḴḵḶḷḸḹḺḻḼḽḾḿṀṁṂṃṄṅṆṇṈṉṊṋṌṍṎṏṐṑṒṓṔṕṖṗṘṙṚṛṜṝṞṟṠṡṢṣṤṥṦṧṨṩṪṫṬṭṮṯṰṱṲṳṴṵṶṷṸṹ"
     U"ṺṻṼṽṾṿẀẁẂẃẄẅẆẇẈẉẊẋẌẍẎẏẐẑẒẓẔẕẛṡẞßẠạẢảẤấẦầẨẩẪẫẬậẮắẰằẲẳẴẵẶặẸẹẺẻẼẽẾếỀềỂểỄễỆệỈỉỊịỌọỎỏỐốỒồỔổ"
     U"ỖỗỘộỚớỜờỞởỠỡỢợỤụỦủỨứỪừỬửỮữỰựỲỳỴỵỶỷỸỹỺỻỼỽỾỿἈἀἉἁἊἂἋἃἌἄἍἅἎἆἏἇἘἐἙἑἚἒἛἓἜἔἝἕἨἠἩἡἪἢἫἣἬἤἭἥἮἦἯἧ"
     U"ἸἰἹἱἺἲἻἳἼἴἽἵἾἶἿἷὈὀὉὁὊὂὋὃὌὄὍὅὙὑὛὓὝὕὟὗὨὠὩὡὪὢὫὣὬὤὭὥὮὦὯὧ\u1f71ά\u1f73έ\u1f75ή\u1f77ί"
     U"\u1f79ό\u1f7bύ\u1f7dώᾈᾀᾉᾁᾊᾂᾋᾃᾌᾄᾍᾅᾎᾆᾏᾇᾘᾐᾙᾑᾚᾒᾛᾓᾜᾔᾝᾕᾞᾖᾟᾗᾨᾠᾩᾡᾪᾢᾫᾣᾬᾤᾭᾥᾮᾦᾯᾧᾸᾰᾹᾱᾺὰ"
     U"\u1fbb\u1f71ᾼᾳ\u1fbeιῈὲ\u1fc9\u1f73Ὴὴ\u1fcb\u1f75ῌῃ\u1fd3ΐῘῐῙῑῚὶ\u1fdb\u1f77\u1fe3ΰῨῠ"
     U"ῩῡῪὺ\u1feb\u1f7bῬῥῸὸ\u1ff9\u1f79Ὼὼ\u1ffb\u1f7dῼῳ\u2126ω\u212ak\u212bå"},
    {0x300,
     U"àaèeìiòoùuǜüǹnѐеѝиḕēṑōẁwầâằăềêồôờơừưỳyἂἀἃἁἒἐἓἑἢἠἣἡἲἰἳἱὂὀὃὁὒὐὓὑὢὠὣὡὰαὲεὴηὶιὸοὺυὼωῒϊῢϋ"},
    {0x301,
     U"áaéeíióoúuýyćcĺlńnŕrśsźzǘüǵgǻåǽæǿøΐϊάαέεήηίιΰϋόούυώωϓϒѓгќкḉçḗēḯïḱkḿmṍõṓōṕpṹũẃwấâắăếêốô"
     U"ớơứưἄἀἅἁἔἐἕἑἤἠἥἡἴἰἵἱὄὀὅὁὔὐὕὑὤὠὥὡ"},
    {0x302, U"âaêeîiôoûuĉcĝgĥhĵjŝsŵwŷyẑzậạệẹộọ"},
    {0x303, U"ãañnõoĩiũuṽvẫâẵăẽeễêỗôỡơữưỹy"},
    {0x304, U"āaēeīiōoūuǖüǟäǡȧǣæǭǫȫöȭõȱȯȳyӣиӯуḡgḹḷṝṛᾱαῑιῡυ"},
    {0x306, U"ăaĕeğgĭiŏoŭuйиўуӂжӑаӗеḝȩặạᾰαῐιῠυ"},
    {0x307, U"ċcėeġgİIżzȧaȯoḃbḋdḟfḣhṁmṅnṗpṙrṡsṥśṧšṩṣṫtẇwẋxẏy"},
    {0x308, U"äaëeïiöoüuÿyϊιϋυϔϒёеїіӓаӛәӝжӟзӥиӧоӫөӭэӱуӵчӹыḧhṏõṻūẅwẍxẗt"},
    {0x309, U"ảaẩâẳăẻeểêỉiỏoổôởơủuửưỷy"},
    {0x30a, U"åaůuẘwẙy"},
    {0x30b, U"őoűuӳу"},
    {0x30c, U"čcďděeľlňnřršsťtžzǎaǐiǒoǔuǚüǧgǩkǯʒǰjȟh"},
    {0x30f, U"ȁaȅeȉiȍoȑrȕuѷѵ"},
    {0x311, U"ȃaȇeȋiȏoȓrȗu"},
    {0x313, U"ἀαἐεἠηἰιὀοὐυὠωῤρ"},
    {0x314, U"ἁαἑεἡηἱιὁοὑυὡωῥρ"},
    {0x31b, U"ơoưu"},
    {0x323, U"ḅbḍdḥhḳkḷlṃmṇnṛrṣsṭtṿvẉwẓzạaẹeịiọoợơụuựưỵy"},
    {0x324, U"ṳu"},
    {0x325, U"ḁa"},
    {0x326, U"șsțt"},
    {0x327, U"çcģgķkļlņnŗrşsţtȩeḑdḩh"},
    {0x328, U"ąaęeįiųuǫo"},
    {0x32d, U"ḓdḙeḽlṋnṱtṷu"},
    {0x32e, U"ḫh"},
    {0x330, U"ḛeḭiṵu"},
    {0x331, U"ḇbḏdḵkḻlṉnṟrṯtẕzẖh"},
    {0x342, U"ἆἀἇἁἦἠἧἡἶἰἷἱὖὐὗὑὦὠὧὡᾶαῆηῖιῗϊῦυῧϋῶω"},
    {0x345, U"ᾀἀᾁἁᾂἂᾃἃᾄἄᾅἅᾆἆᾇἇᾐἠᾑἡᾒἢᾓἣᾔἤᾕἥᾖἦᾗἧᾠὠᾡὡᾢὢᾣὣᾤὤᾥὥᾦὦᾧὧᾲὰᾳαᾴάᾷᾶῂὴῃηῄήῇῆῲὼῳωῴώῷῶ"},
    {0x3099,
     U"がかぎきぐくげけごこざさじしずすぜせぞそだたぢちづつでてどとばはびひぶふべへぼほゔう"
     U"ゞゝガカギキグクゲケゴコザサジシズスゼセゾソダタヂチヅツデテドトバハビヒブフベヘボホ"
     U"ヴウヷワヸヰヹヱヺヲヾヽ"},
    {0x309a, U"ぱはぴひぷふぺへぽほパハピヒプフペヘポホ"},
};

// Appends a character as a lowercase base letter and its combining marks.
void append_folded(char32_t code, std::u32string& text) {
  static const auto kTable = [] {
    std::unordered_map<char32_t, std::pair<char32_t, char32_t>> table;
    for (const auto& [mark, pairs] : kEquivalents)
      for (std::size_t i = 0; i < pairs.size(); i += 2) table[pairs[i]] = {pairs[i + 1], mark};
    return table;
  }();
  if (code < 0x80) {
    text += U'A' <= code && code <= U'Z' ? static_cast<char32_t>(code - U'A' + U'a') : code;
  } else if (code == U'ß') {
    text += U"ss";
  } else if (0xac00 <= code && code <= 0xd7a3) {  // a Hangul syllable consists of two or three jamo
    const char32_t index = code - 0xac00;
    text += static_cast<char32_t>(0x1100 + index / 588);
    text += static_cast<char32_t>(0x1161 + index % 588 / 28);
    if (index % 28 > 0) text += static_cast<char32_t>(0x11a7 + index % 28);
  } else if (const auto found = kTable.find(code); found != kTable.end()) {
    append_folded(found->second.first, text);
    if (found->second.second != 0) text += found->second.second;
  } else {
    text += code;
  }
}

}  // namespace

std::u32string folded_name(std::string_view name) {
  std::u32string text;
  while (!name.empty()) {
    const auto [code, bytes] = first_character(name);
    append_folded(bytes > 0 ? code : static_cast<unsigned char>(name[0]), text);
    name.remove_prefix(std::max<std::size_t>(bytes, 1));
  }
  const auto is_mark = [](char32_t code) { return 0x300 <= code && code < 0x370; };
  for (auto end = text.begin(); end != text.end();) {
    const auto begin = std::find_if(end, text.end(), is_mark);
    end = std::find_if_not(begin, text.end(), is_mark);
    std::sort(begin, end);
  }
  return text;
}

std::u32string loose_name(std::string_view name) {
  const auto is_digit = [&](std::size_t i) {
    return i < name.size() && '0' <= name[i] && name[i] <= '9';
  };
  std::string kept;
  for (std::size_t i = 0; i < name.size(); ++i)
    if (name[i] != '.' || is_digit(i + 1)) kept += name[i];
  return folded_name(kept);
}

std::string similar_names_note(std::span<const std::string> names, std::string_view things) {
  constexpr int kMaxPairs = 5;
  std::unordered_map<std::u32string, const std::string*> first(names.size());
  std::string note;
  int pairs = 0;
  for (const std::string& name : names) {
    const std::string& other = *first.try_emplace(loose_name(name), &name).first->second;
    if (other == name || ++pairs > kMaxPairs) continue;
    note += pairs > 1
                ? fmt::format(R"(, as are "{:.60}" and "{:.60}")", other, name)
                : fmt::format(R"("{:.60}" and "{:.60}" are different {})", other, name, things);
  }
  if (pairs > kMaxPairs) note += fmt::format(", and {} more", pairs - kMaxPairs);
  if (pairs > 0)
    note += ", although the names differ only in letter case, Unicode normalization or a period";
  return note;
}

}  // namespace consim::base
